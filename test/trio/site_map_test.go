package trio

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"golang.org/x/net/html"

	"quorate/cluster/api/apipb"
	"quorate/cluster/client"
)

// visitor is a browser at the console of one node.
type visitor struct {
	*browser
	site string
}

// visit signs in as the user of cl, or stays a stranger if cl is nil.
func (c tenants) visit(cl *client.Client) visitor {
	v := visitor{newBrowser(c.t), "https://" + c.Nodes[0].opt.Console.Listen}
	if cl != nil {
		res, err := cl.Cluster.ConsoleLogin(c.t.Context(), connect.NewRequest(&apipb.ConsoleLoginRequest{}))
		c.must(nil, err)
		v.page(v.PostForm(v.site+"/signin", url.Values{"code": {res.Msg.Code}}))
	}
	return v
}

// send returns the response to a request after all redirections; of a stream, its first event with data.
func (v visitor) send(method, address string, values url.Values, header http.Header) (status int, text string) {
	v.t.Helper()
	body := values.Encode()
	if method == http.MethodGet && body != "" {
		address, body = strings.Split(address, "?")[0]+"?"+body, ""
	}
	r, err := http.NewRequestWithContext(v.t.Context(), method, v.site+address, strings.NewReader(body))
	if err != nil {
		v.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	maps.Copy(r.Header, header)
	res, err := v.Do(r)
	if err != nil {
		v.t.Fatal(err)
	}
	defer res.Body.Close()
	var content strings.Builder
	for err == nil && (res.Header.Get("Content-Type") != "text/event-stream" || !strings.Contains(content.String(), "\"\n\n")) {
		var n int
		part := make([]byte, 64<<10)
		n, err = res.Body.Read(part)
		content.Write(part[:n])
	}
	if err != nil && !errors.Is(err, io.EOF) {
		v.t.Fatal(err)
	}
	return res.StatusCode, content.String()
}

// form is a form of a page with the values that it sends unless the user types others.
type form struct {
	method, action string
	values         url.Values
	fields         []string // the names of all fields, also of those that send nothing unless they are ticked
	buttons        []url.Values
}

// siteMap is what a user can reach by links from the start page.
type siteMap struct {
	pages map[string]string // by address
	forms []form
}

// variableValue matches the values that tell apart many pages or forms of one kind, such as times and the numbers of events.
var variableValue = regexp.MustCompile(`\d{2,}|=\d\b|\b(back|was|form|sort|from)=[^&]*`)

func (v visitor) crawl() siteMap {
	m, seen := siteMap{pages: map[string]string{}}, map[string]bool{}
	isNew := func(what string) bool {
		kind := variableValue.ReplaceAllString(what, "")
		defer func() { seen[kind] = true }()
		return !seen[kind]
	}
	for queue := []string{"/"}; len(queue) > 0; queue = queue[1:] {
		_, m.pages[queue[0]] = v.send(http.MethodGet, queue[0], nil, nil)
		for n := range parse(m.pages[queue[0]]).Descendants() {
			link, _, _ := strings.Cut(cmp.Or(attribute(n, "href"), attribute(n, "src")), "#")
			if strings.HasPrefix(link, "?") {
				link = strings.Split(queue[0], "?")[0] + link
			}
			if strings.HasPrefix(link, "/") && !strings.HasPrefix(link, "/static/") && isNew(link) {
				queue = append(queue, link)
			}
			if n.Type == html.ElementNode && n.Data == "form" {
				if f := formOf(n, queue[0]); isNew(f.method + f.action + f.values.Encode()) {
					m.forms = append(m.forms, f)
				}
			}
		}
	}
	return m
}

func parse(page string) *html.Node {
	document, _ := html.Parse(strings.NewReader(page)) // reading a string cannot fail
	return document
}

func attribute(n *html.Node, key string) string {
	if i := slices.IndexFunc(n.Attr, func(a html.Attribute) bool { return a.Key == key }); i >= 0 {
		return cmp.Or(n.Attr[i].Val, map[bool]string{true: key}[key == "checked" || key == "selected"])
	}
	return ""
}

func formOf(element *html.Node, page string) form {
	f := form{
		method: strings.ToUpper(cmp.Or(attribute(element, "method"), "get")), action: cmp.Or(attribute(element, "action"), page),
		values: url.Values{},
	}
	for n := range element.Descendants() {
		name, value := attribute(n, "name"), attribute(n, "value")
		if name == "" {
			continue
		}
		switch kind := attribute(n, "type"); {
		case n.Data == "button":
			f.buttons = append(f.buttons, url.Values{name: {value}})
			continue
		case n.Data == "select":
			for option := range n.Descendants() {
				if option.Data == "option" && (!f.values.Has(name) || attribute(option, "selected") != "") {
					f.values.Set(name, attribute(option, "value"))
				}
			}
		case n.Data == "textarea" && n.FirstChild != nil:
			f.values.Add(name, n.FirstChild.Data)
		case kind != "checkbox" && kind != "radio" || attribute(n, "checked") != "":
			f.values.Add(name, value)
		}
		if !slices.Contains(f.fields, name) {
			f.fields = append(f.fields, name)
		}
	}
	if len(f.buttons) == 0 {
		f.buttons = []url.Values{nil}
	}
	return f
}

var submissions int

// with returns the values of the form with some replaced. A wizard runs only once for each value of "form", so that is new.
func (f form) with(changes ...url.Values) url.Values {
	values := maps.Clone(f.values)
	submissions++
	if values.Has("form") {
		values.Set("form", fmt.Sprint("submission", submissions))
	}
	for _, change := range changes {
		maps.Copy(values, change)
	}
	return values
}

// endsSession reports whether the form would sign the visitor out, or change the language of the pages.
func (f form) endsSession() bool {
	return slices.Contains([]string{"/signout", "/sessions", "/language"}, strings.Split(f.action, "?")[0])
}

// routesInSource returns the paths that the console's code names in its routes and its tables of pages, also those that no link leads to.
func (c tenants) routesInSource() (paths []string) {
	var files []string
	for _, dir := range []string{"node/web/", "ui/console/*/"} {
		found, err := filepath.Glob("../../" + dir + "*.go")
		c.must(nil, err)
		files = append(files, found...)
	}
	route := regexp.MustCompile(`(?:Handle(?:Func)?\("(?:[A-Z]+ )?|\n\t+"|View\{")(/[a-z/-]*)"[,:]`)
	for _, file := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
		source, err := os.ReadFile(file)
		c.must(nil, err)
		for _, m := range route.FindAllSubmatch(source, -1) {
			paths = append(paths, string(m[1]))
		}
	}
	slices.Sort(paths)
	for _, known := range []string{"/live", "/do", "/machines", "/events"} {
		if !slices.Contains(paths, known) {
			c.t.Fatalf("the routes %q lack %s: the pattern no longer fits the console's code", paths, known)
		}
	}
	return slices.Compact(paths)
}
