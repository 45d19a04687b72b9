// Package help serves the manual in the web console, since a cluster may have no way to the Internet.
package help

import (
	"bytes"
	"cmp"
	"embed"
	"html/template"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/text"

	"quorate/docs"
	"quorate/ui/console/i18n"
	"quorate/ui/console/kit"
)

//go:embed *.html
var templates embed.FS

// Section lists what the package adds to the console.
var Section = kit.Section{Views: map[string]kit.View{"/help": {File: "help.html", Build: helpPage}}, Templates: templates}

// page is a page of the manual.
type page struct {
	// Name is the path of its file without the suffix, such as howto/vms.
	Name, Title string
	// HTML renders the page when it is first needed.
	HTML func() (template.HTML, error)
}

// Path returns the link to the page.
func (p page) Path() string { return "/help?page=" + p.Name }

// pages returns all pages in the order of their titles.
var pages = sync.OnceValue(func() (all []page) {
	files, _ := fs.Glob(docs.Pages, "*/*.md") // the pattern is valid, and embedded files can be read
	for _, file := range files {
		source, _ := docs.Pages.ReadFile(file)
		heading, _, _ := bytes.Cut(source, []byte("\n"))
		all = append(all, page{
			Name: strings.TrimSuffix(file, ".md"), Title: strings.TrimPrefix(string(heading), "# "),
			HTML: sync.OnceValues(func() (template.HTML, error) { return render(source, path.Dir(file)) }),
		})
	}
	slices.SortFunc(all, func(a, b page) int { return strings.Compare(strings.ToLower(a.Title), strings.ToLower(b.Title)) })
	return all
})

type helpView struct {
	Name  string
	HTML  template.HTML
	Pages []page
}

func helpPage(a kit.Request) (err error) {
	v := &helpView{Name: cmp.Or(a.Query.Get("page"), "howto/console"), Pages: pages()}
	i := slices.IndexFunc(v.Pages, func(p page) bool { return p.Name == v.Name })
	if i < 0 {
		return i18n.Fault("there is no such page")
	}
	a.View, a.Still = v, true
	a.Health = kit.Health{Sign: "well", Title: v.Pages[i].Title}
	v.HTML, err = v.Pages[i].HTML()
	return err
}

// render converts a page in the directory dir to HTML.
// goldmark leaves out raw HTML and dangerous links, unless it is told otherwise (html.WithUnsafe).
func render(source []byte, dir string) (template.HTML, error) {
	// The console's security policy forbids the style attributes with which a table would be aligned.
	tables := extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))
	document := parser.New(parser.WithExtensions(extension.NewTableParser()), parser.WithAutoHeadingID()).Parse(source)
	redirectLinks(document, source, dir)
	var out strings.Builder
	err := html.New(html.WithExtensions(tables)).Render(&out, source, document)
	// A table that is wider than a phone scrolls, and a keyboard must be able to do that.
	body := strings.NewReplacer("<table>", `<div class="table" tabindex="0"><table>`, "</table>", "</table></div>").Replace(out.String())
	return template.HTML(body), err //nolint:gosec // see above
}

// redirectLinks makes the links between pages lead to the console. A link to another file of the repository becomes its text.
func redirectLinks(parent ast.Node, source []byte, dir string) {
	for node := parent.FirstChild(); node != nil; {
		next := node.NextSibling()
		redirectLinks(node, source, dir)
		if node.Kind() == ast.KindImage { // the pictures show the console, which the reader has open
			parent.RemoveChild(node)
		}
		if link, is := node.(*ast.Link); is {
			destination := link.Destination.Value(source)
			file, _, _ := strings.Cut(destination, "#")
			switch name, isPage := strings.CutSuffix(path.Join(dir, file), ".md"); {
			case file == "" || strings.Contains(file, "://"):
			case isPage && !strings.HasPrefix(name, "../"):
				link.Destination = text.NewSingleLineValue("/help?page="+name+destination[len(file):], text.IdentityDecoder)
			default:
				for link.HasChildren() {
					parent.InsertBefore(link, link.FirstChild())
				}
				parent.RemoveChild(link)
			}
		}
		node = next
	}
}
