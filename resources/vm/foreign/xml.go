package foreign

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"quorate/internal/input/charset"
)

// Limits of an XML description. Real ones have a few thousand elements, about ten levels deep.
const (
	maxDepth    = 64
	maxElements = 100 * maxItems // with their attributes
)

// element is an XML element that remembers what has been read of it. Names are compared without their namespaces and their case, in
// which programs differ. A nil element is empty, so that a chain of calls needs no checks.
type element struct {
	name     string
	text     []byte
	attrs    []attribute
	children []*element
	// read is set if the element was looked at, settled if everything in it has been taken over or reported.
	read, settled bool
}

type attribute struct {
	name, value string
	read        bool
}

// parseXML parses the XML description formats, which it distinguishes by their first element.
func parseXML(file []byte) ([]draft, error) {
	root, err := readXML(file)
	if err != nil {
		return nil, err
	}
	switch root.name {
	case "Envelope":
		return parseOVF(root)
	case "domain":
		m, err := parseDomain(root)
		return []draft{m}, err
	case "VirtualBox":
		return nil, fmt.Errorf("%w, but the settings of VirtualBox: export the VM as an appliance (OVA) and import that", ErrUnknown)
	case "configuration":
		m, err := parseHyperV(root)
		return []draft{m}, err
	case "DECLARATIONS":
		return nil, errors.New("it is an export of Hyper-V 2008 or 2008 R2 (.exp), whose format is not documented: " +
			"import the VM's own directory with its .xml file, or name the disks and add --memory, --cpus and --os")
	}
	return nil, fmt.Errorf("%w: its first element is <%.40s>", ErrUnknown, root.name)
}

var declaredEncoding = regexp.MustCompile(`^\s*<\?xml[^>]*\sencoding\s*=\s*["']([^"']+)["']`)

// readXML reads a document in any encoding that it declares.
func readXML(file []byte) (*element, error) {
	text, err := charset.Decode(file, declaredEncoding)
	if err != nil {
		return nil, err
	}
	if text = bytes.TrimRight(text, "\x00"); bytes.IndexByte(text, 0) >= 0 {
		return nil, fmt.Errorf("the description is damaged, or %w", errNotText)
	}
	d := xml.NewDecoder(bytes.NewReader(text))
	d.CharsetReader = func(_ string, in io.Reader) (io.Reader, error) { return in, nil }
	open, count := []*element{{}}, 0
	for {
		token, err := d.Token()
		if errors.Is(err, io.EOF) && len(open[0].children) == 1 {
			return open[0].children[0], nil
		} else if errors.Is(err, io.EOF) {
			return nil, fmt.Errorf("the description is damaged: it has %d top-level elements instead of one", len(open[0].children))
		} else if err != nil {
			return nil, fmt.Errorf("the description is damaged: %w", err)
		}
		parent := open[len(open)-1]
		switch t := token.(type) {
		case xml.StartElement:
			if count += 1 + len(t.Attr); count > maxElements || len(open) > maxDepth {
				return nil, fmt.Errorf("the description has more than %d elements, or more than %d levels", maxElements, maxDepth)
			}
			e := &element{name: t.Name.Local}
			for _, a := range t.Attr {
				if a.Name.Space != "xmlns" && a.Name.Local != "xmlns" {
					e.attrs = append(e.attrs, attribute{name: a.Name.Local, value: strings.TrimSpace(a.Value)})
				}
			}
			parent.children, open = append(parent.children, e), append(open, e)
		case xml.EndElement:
			open = open[:len(open)-1]
		case xml.CharData:
			parent.text = append(parent.text, t...)
		}
	}
}

// child returns the first element at a path below e, or nil.
func (e *element) child(path ...string) *element {
	for _, name := range path {
		if e == nil {
			break
		}
		at := slices.IndexFunc(e.children, func(c *element) bool { return strings.EqualFold(c.name, name) })
		if at < 0 {
			return nil
		}
		e = e.children[at]
		e.read = true
	}
	return e
}

// all returns the children with any of these names, or all children if there is no name.
func (e *element) all(names ...string) (out []*element) {
	if e == nil {
		return nil
	}
	for _, c := range e.children {
		if len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(c.name, name) }) {
			c.read, out = true, append(out, c)
		}
	}
	return out
}

// value returns the text of the element at a path below e.
func (e *element) value(path ...string) string {
	if e = e.child(path...); e == nil {
		return ""
	}
	return string(bytes.TrimSpace(e.text))
}

func (e *element) attr(name string) string {
	if e == nil {
		return ""
	}
	for i, a := range e.attrs {
		if strings.EqualFold(a.name, name) {
			e.attrs[i].read = true
			return a.value
		}
	}
	return ""
}

// settle records that the caller has accounted for the whole element, and reports whether it exists.
func (e *element) settle() bool {
	if e != nil {
		e.settled = true
	}
	return e != nil
}

// unread returns the paths of the elements and attributes below e that nobody has read, such as devices/disk/driver/@cache.
// bookkeeping matches the paths that say nothing about the VM.
func (e *element) unread(prefix string, bookkeeping *regexp.Regexp) (paths []string) {
	if e == nil || e.settled {
		return nil
	}
	for _, a := range e.attrs {
		if path := prefix + "@" + a.name; !a.read && a.value != "" && !bookkeeping.MatchString(path) {
			paths = append(paths, path)
		}
	}
	for _, c := range e.children {
		switch path := prefix + clip(c.name, 80); {
		case c.settled:
		case c.read || bookkeeping.MatchString(path):
			paths = append(paths, c.unread(path+"/", bookkeeping)...)
		case !c.isSwitchedOff():
			paths = append(paths, path)
		}
	}
	return paths
}

// isSwitchedOff recognises the way in which VirtualBox and oVirt write a feature that the VM does not have.
func (e *element) isSwitchedOff() bool {
	return e.attr("enabled") == "false" || len(e.children) == 0 && e.value() == "false"
}
