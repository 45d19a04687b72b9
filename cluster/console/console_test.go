package console

import (
	"bufio"
	"flag"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"quorate/cluster/access"
)

func serve(t testing.TB, f *fake) (*Console, *httptest.Server) {
	t.Helper()
	c, err := New(Config{Cluster: f, Node: "WS08R2-S1"})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewTLSServer(c.Handler())
	t.Cleanup(s.Close)
	return c, s
}

// browser is one with cookies, in which a user signs in.
func browser(t *testing.T, c *Console, s *httptest.Server, name string) *http.Client {
	t.Helper()
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	b := *s.Client()
	b.Jar = jar
	code, _ := c.Issue(access.Caller{Role: access.Reader, User: name}, "s1")
	res, err := b.PostForm(s.URL+"/signin", url.Values{"code": {" " + strings.ToLower(strings.ReplaceAll(code, "-", " ")) + " "}})
	if err != nil {
		t.Fatal(err)
	}
	res.Body.Close()
	return &b
}

func read(t *testing.T, b *http.Client, address string) (status int, text string) {
	t.Helper()
	res, err := b.Get(address)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(body)
}

var large = flag.Int("large", 0, "with -serve: how many more nodes there are, with 4,000 machines")

var address = flag.String("serve", "", "serve the pages of the tests at this address, to look at them in a browser")

// TestServe is for people who look at the pages, signed in as anna:
// go test ./cluster/console -run TestServe -serve 127.0.0.1:8443.
func TestServe(t *testing.T) {
	if *address == "" {
		t.Skip("-serve says where")
	}
	c, s := serve(t, &fake{large: *large, plain: true})
	now := time.Now()
	for i := range 24 * 60 {
		info, _ := (&fake{}).BalanceShow(t.Context(), nil)
		use := info.Msg.Nodes[0].Load
		use.Used.CpuMilli += int64(i % 700 * 10)
		use.Machines["vWS08-SQL01"].CpuMilli += int64(i * 7 % 600)
		c.records.add(now.Add(time.Duration(i-24*60)*time.Minute), info.Msg)
	}
	anna := &http.Cookie{Name: cookie, Value: sign(secret, session{"anna", nil, time.Now().Add(time.Hour).Unix()})}
	signedIn := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.AddCookie(anna)
		c.Handler().ServeHTTP(w, r)
	})
	t.Fatal((&http.Server{Addr: *address, Handler: signedIn, TLSConfig: s.TLS, ReadHeaderTimeout: time.Minute}).ListenAndServeTLS("", ""))
}

var (
	quoted  = regexp.MustCompile(`"[^"]*"`)
	handler = regexp.MustCompile(`(?i)<[^>]* (style|on[a-z]+)=`)
)

// TestPages are made of what the cluster says, in which the texts of users stay text.
func TestPages(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "anna")
	for path, wants := range map[string][]string{
		"/": {"vWS08-SQL01", "Бухгалтерия-1С", "612\u00a0GiB", "WS08R2-S2 has no path", "by anna"}, "/machines": {"vWS08-WEB01", "offline"}, "/machines?find=s2": {"3 of 7 machines"},
		"/machine?name=vWS08-SQL01": {"runs on WS08R2-S1", "Live migrate to WS08R2-S2", "clusterctl live-migrate vWS08-SQL01 --to WS08R2-S2"}, "/machine?name=" + url.QueryEscape(harmful): {"runs on"},
		"/groups": {"1 services", "address"}, "/group?name=files": {"Files runs on WS08R2-S1", "192.168.100.60"}, "/networks": {"192.168.100.0/24", "br0"},
		"/nodes": {"2 of 2 nodes are up."}, "/node?name=ws08r2-s1": {"What if this node failed?", "it is the only other node"}, "/storage": {"redirected: no path to the LUN", "naa.6001"},
		"/events": {"3 events", "The cluster heard nothing of the node"}, "/events?level=error&text=DOWN": {"1 events", "WS08R2-S2 was down"},
	} {
		status, text := read(t, b, s.URL+path)
		for _, want := range wants {
			if status != http.StatusOK || !strings.Contains(text, want) {
				t.Errorf("%s: status %d, and %q is not in it:\n%s", path, status, want, text)
			}
		}
		if strings.Contains(text, "<img") || handler.MatchString(quoted.ReplaceAllString(text, `""`)) {
			t.Errorf("%s has a text of a user as HTML, or something that the security policy blocks", path)
		}
	}
	if status, text := read(t, b, s.URL+"/machine?name=nobody"); status != http.StatusBadGateway || !strings.Contains(text, "there is no machine nobody") {
		t.Errorf("a machine that does not exist: %d\n%s", status, text)
	}
}

func TestWhoMayDoWhat(t *testing.T) {
	f := &fake{}
	c, s := serve(t, f)
	start := func(b *http.Client, name string) string {
		res, err := b.PostForm(s.URL+"/do", url.Values{"act": {"start"}, "on": {name}, "back": {"/machines"}})
		if err != nil {
			t.Fatal(err)
		}
		defer res.Body.Close()
		text, _ := io.ReadAll(res.Body)
		return string(text)
	}
	oleg, rita := browser(t, c, s, "oleg"), browser(t, c, s, "rita")
	if text := start(oleg, "web"); !strings.Contains(text, `role="status">web starts.`) {
		t.Errorf("an operator is told:\n%s", text)
	}
	if text := start(oleg, harmful); !strings.Contains(text, "no node can have &lt;img") {
		t.Errorf("a refusal is told as:\n%s", text)
	}
	if text := start(rita, "web"); !strings.Contains(text, "VmStart is not allowed for reader rita") {
		t.Errorf("a reader is told:\n%s", text)
	}
	if want := []string{"oleg starts web", "oleg starts " + harmful}; !slices.Equal(f.asked, want) {
		t.Errorf("the cluster was asked: %q", f.asked)
	}
	for _, path := range []string{"/", "/machine?name=vWS08-SQL01", "/node?name=WS08R2-S1"} {
		if _, text := read(t, rita, s.URL+path); strings.Contains(text, `action="/do"`) {
			t.Errorf("%s has buttons for a reader", path)
		}
	}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, s.URL+"/do", strings.NewReader("act=start&on=web"))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	r.Header.Set("Sec-Fetch-Site", "cross-site")
	if res, err := oleg.Do(r); err != nil || res.StatusCode != http.StatusForbidden {
		t.Errorf("another site's request: %v, %v", res, err)
	}
}

// TestOpenPageFollowsTheCluster: the first message has the content of the page.
func TestOpenPageFollowsTheCluster(t *testing.T) {
	c, s := serve(t, &fake{})
	res, err := browser(t, c, s, "anna").Get(s.URL + "/live?page=%2Fnodes")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	begin := make([]byte, 100)
	if _, err := io.ReadFull(res.Body, begin); err != nil || !strings.HasPrefix(string(begin), `data: "\u003csection class=`) {
		t.Errorf("%q, %v", begin, err)
	}
}

// TestOpenPagesShareTheWork: a page is made once in an interval, however many people look at it.
func TestOpenPagesShareTheWork(t *testing.T) {
	f := &fake{}
	c, s := serve(t, f)
	rita, anna := browser(t, c, s, "rita"), browser(t, c, s, "anna")
	before := f.statuses.Load()
	var all sync.WaitGroup
	begun := time.Now()
	for range 20 {
		all.Go(func() {
			res, err := rita.Get(s.URL + "/live?page=%2F")
			if err != nil {
				t.Error(err)
				return
			}
			defer res.Body.Close()
			if _, err := io.ReadFull(res.Body, make([]byte, 100)); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if made, most := f.statuses.Load()-before, int64(time.Since(begun)/liveInterval)+2; made > most {
		t.Errorf("the page was made %d times, at most %d are needed", made, most)
	}
	// An administrator gets another page than a reader: one with buttons.
	res, err := anna.Get(s.URL + "/live?page=%2F")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	line, err := bufio.NewReader(res.Body).ReadString('\n')
	if err != nil || !strings.Contains(line, "/wizard?do=machine") {
		t.Errorf("%v: %s", err, line)
	}
}
