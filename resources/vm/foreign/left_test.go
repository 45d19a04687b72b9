package foreign

import (
	"fmt"
	"html"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// samples returns every description of this package's tests.
func samples() []string {
	all := []string{vmwareOVF, virtualBoxOVF, domainXML, strings.Replace(workstationVMX, "windows-1251", "UTF-8", 1)}
	for _, c := range fieldCases {
		all = append(all, c[0])
	}
	return all
}

func (e *element) String() string {
	var b strings.Builder
	b.WriteString("<" + e.name)
	for _, a := range e.attrs {
		fmt.Fprintf(&b, ` %s="%s"`, a.name, html.EscapeString(a.value))
	}
	b.WriteString(">" + html.EscapeString(string(e.text)))
	for _, c := range e.children {
		b.WriteString(c.String())
	}
	return b.String() + "</" + e.name + ">"
}

// wholeElements matches the elements of the samples that are reported as a whole, that are switched off or addresses, or that a later
// one replaces. What they contain needs no report of its own.
var wholeElements = regexp.MustCompile(`^<(tpm|hostdev|watchdog|nvram|encryption|hyperv|backingStore|iotune|SharedFolders|` +
	`TrustedPlatformModule|IsStateless|address|Property|target dev="sda"|Adapter slot="1"|Disk diskId="[abe]"|File id="f[ab]")[ >]|` +
	`^<Item\b.*(Parallel port|VMCI|vtpm|Warp drive)|^<Item><InstanceID>1<.*/disk/a<`)

// openElements returns the elements to which anything that is added must be reported.
func openElements(e *element) (out []*element) {
	if wholeElements.MatchString(e.String()) {
		return nil
	}
	for _, c := range e.children {
		out = append(out, openElements(c)...)
	}
	return append(out, e)
}

// addUnknown adds elements, attributes or keys with these names to random places of a description.
func addUnknown(t *testing.T, r *rand.Rand, text string, names []string) string {
	t.Helper()
	if !strings.HasPrefix(text, "<") {
		for _, name := range names {
			prefix := []string{"", "", "scsi0.", "scsi0:0.", "ethernet0.", "svga.", "tools."}[r.IntN(7)]
			text += "\n" + prefix + name
			if prefix == "" && r.IntN(2) == 0 {
				text += ".present"
			}
			text += ` = "TRUE"`
		}
		return text
	}
	root, err := readXML([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	open := openElements(root)
	for _, name := range names {
		e, added := open[r.IntN(len(open))], &element{name: name, text: []byte("1")}
		switch r.IntN(3) {
		case 0:
			e.attrs = append(e.attrs, attribute{name: name, value: "1"})
			continue
		case 1:
			if e.name == "VirtualHardwareSection" {
				added = &element{name: "Item", children: []*element{{name: "Caption", text: []byte(name)}}}
			}
		}
		e.children = slices.Insert(e.children, r.IntN(len(e.children)+1), added)
	}
	return root.String()
}

// TestNothingIsDroppedUnreported adds unknown elements, attributes, keys and devices anywhere in a description. Each must be reported,
// and none may change the VM.
func TestNothingIsDroppedUnreported(t *testing.T) {
	const seed = 40
	r := rand.New(rand.NewPCG(seed, seed))
	for _, text := range samples() {
		before, err := Parse([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		before.Left, before.Minor = nil, nil
		for range 50 {
			var names []string
			for i := range 1 + r.IntN(5) {
				names = append(names, fmt.Sprintf("novel%dx", i))
			}
			changed := addUnknown(t, r, text, names)
			m, err := Parse([]byte(changed))
			left := strings.Join(slices.Concat(m.Left, m.Minor), "\n")
			if at := slices.IndexFunc(names, func(name string) bool { return !strings.Contains(left, name) }); at >= 0 || err != nil {
				t.Errorf("Parse(%s)\n= %v, and reports\n%s\nwant all of %q", changed, err, left, names)
				break
			}
			m.Left, m.Minor = nil, nil
			if summary(m) != summary(before) {
				t.Errorf("Parse(%s)\n= %s\nwant %s", changed, summary(m), summary(before))
				break
			}
		}
	}
}

// withoutEffect matches the values in the full samples that may change without any effect, each for a reason.
var withoutEffect = regexp.MustCompile(strings.Join([]string{
	// Labels, identifiers and notes on the description itself.
	`^(Info|Instance(ID|Id)|.*/@required|Envelope/@version|File/@size|Network/@name|VirtualSystem/@id|Machine/@name|VirtualSystemType)$`,
	// The places of devices, which matter only for their order.
	`^(Address|AddressOnParent|Adapter/@slot|target/@dev)$`,
	// How the former host provided the VM. The format of an image is detected.
	`^((domain|disk|interface|driver)/@type|driver/@name|vcpu/@placement|loader/@readonly|source/@bridge)$`,
	// The samples say the same in a second place, which then decides.
	`^(Description|OSType|Machine/@OSType|OperatingSystemSection/@(id|osType)|ResourceSubType|os/@firmware|loader/@(type|secure))$`,
}, "|"))

// TestEveryValueHasAnEffect finds values that a parser reads but does not use: a change of any value must change the VM or what is
// reported.
func TestEveryValueHasAnEffect(t *testing.T) {
	for _, text := range []string{vmwareOVF, virtualBoxOVF, oVirtOVF, oldOVF, domainXML} {
		root, err := readXML([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		result := func() string {
			m, err := Parse([]byte(root.String()))
			return fmt.Sprint(summary(m), err)
		}
		before := result()
		try := func(path, value string, set func(string)) {
			defer set(value)
			if !slices.ContainsFunc([]string{"", "0", "7", "99", "true", "false", "no", "UTC"}, func(other string) bool {
				set(other)
				return result() != before
			}) && !withoutEffect.MatchString(path) {
				t.Errorf("%s = %q is neither taken over nor reported", path, value)
			}
		}
		for _, e := range openElements(root) {
			for i, a := range e.attrs {
				try(e.name+"/@"+a.name, a.value, func(v string) { e.attrs[i].value = v })
			}
			if value := strings.TrimSpace(string(e.text)); value != "" {
				try(e.name, value, func(v string) { e.text = []byte(v) })
			}
		}
	}
}
