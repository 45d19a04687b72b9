package i18n

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"quorate/cluster/notify"
)

var (
	anyVerb = regexp.MustCompile(`%[-+#0-9.]*[a-zA-Z]`)
	// finalCommand matches the command with which a remedy ends.
	finalCommand = regexp.MustCompile("(: |^See |^)clusterctl [^`,]*$")
)

// patternIn returns the text that an expression of the cluster's code produces, with %s for each value.
func patternIn(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return strings.ReplaceAll(anyVerb.ReplaceAllString(strings.ReplaceAll(text, "%%", "\x00"), "%s"), "\x00", "%")
		}
	case *ast.BinaryExpr:
		return patternIn(e.X) + patternIn(e.Y)
	case *ast.CallExpr:
		if f, is := e.Fun.(*ast.SelectorExpr); is && f.Sel.Name == "Sprintf" {
			return patternIn(e.Args[0])
		}
	}
	return "%s"
}

// eachCall visits the function calls in the code below a directory, except those of tests and of the console.
func eachCall(t *testing.T, dir string, visit func(path string, call *ast.CallExpr)) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && (d.Name() == "console" || d.Name() == "node_modules") {
			return filepath.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".pb.go") {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for n := range ast.Preorder(file) {
			if call, is := n.(*ast.CallExpr); is {
				visit(path, call)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// assembledEvents has an example for each kind of event whose text is not written beside its kind in the code.
var assembledEvents = map[string]string{
	"address-taken":      "something other than the cluster removed the address 10.0.0.9 from s1; it was restored",
	"backup-report":      "backups of the last day: 2 made, 1 verified, 0 failed; VMs without a recent restore point: 1",
	"fence-agent-failed": "s1 could not be switched off: timeout",
	"group-moved":        "db moved from s1 to s2: s2 was chosen because it has the fewest VMs",
	"migration-path":     "lan cannot be used: timeout",
	"node-kvm-lost":      "s1 no longer has KVM: the node is configured for TCG",
	"node-kvm-restored":  "KVM works on s1 now; VMs that run there are emulated until they are stopped and started",
	"node-resumed":       "s1 is in use again, and these move back to it: db, web",
	"resource-added":     "ip of shop was added: 10.0.0.9",
	"resource-changed":   "ip of shop was changed: 10.0.0.9",
	"room-short":         "if s1 failed, there would be no capacity for db (2048 MiB)",
	"san-path-lost":      "s1 has lost its path over 10.0.0.1:3260 to Volume1",
	"san-path-restored":  "s1 reaches the SAN over 10.0.0.1:3260 again",
	"sign-in-failed":     "3 sign-ins failed on s1: as anna, an unknown name; from 10.0.0.7",
	"witness-lost":       "the witness on Cluster Disk 1 is lost: no node can host it, and its vote does not count",
}

// TestEventsAndProblemsAreTranslated reads the cluster's code, and finds each event and problem without Russian.
func TestEventsAndProblemsAreTranslated(t *testing.T) {
	known := map[string]bool{}
	for _, p := range reportPatterns() {
		known[p.english] = true
	}
	// check reports whether the pattern has words.
	check := func(where, pattern string) bool {
		pattern = finalCommand.ReplaceAllString(pattern, "${1}%s")
		if strings.Trim(pattern, "%s :") == "" {
			return false
		}
		// A pattern may also have a place for a reason, or be put together from others.
		russian := russianReport(pattern)
		if !known[pattern] && !known[pattern+"%s"] && (russian == pattern || englishProse.MatchString(russian)) {
			t.Errorf("%s: russian_reports.txt lacks\n%s", where, pattern)
		}
		return true
	}
	kinds, problems := map[string]bool{"note": true}, 0 // a note is a user's own text
	eachCall(t, "../../..", func(path string, call *ast.CallExpr) {
		for i, argument := range call.Args[:max(0, len(call.Args)-2)] { // the kind, the subject, the text
			if kind := patternIn(argument); slices.Contains(notify.Kinds, kind) && check("event "+kind, patternIn(call.Args[i+2])) {
				kinds[kind] = true
			}
		}
		if f, is := call.Fun.(*ast.Ident); is && f.Name == "add" && filepath.Dir(path) == "../../../answer" && len(call.Args) == 6 {
			problems++
			for _, text := range call.Args[3:] {
				check("problem in "+path, patternIn(text))
			}
		}
	})
	for _, kind := range notify.Kinds {
		if example := assembledEvents[kind]; !kinds[kind] && (example == "" || englishProse.MatchString(russianReport(example))) {
			t.Errorf("the event kind %s has no translation: add its text to russian_reports.txt, and an example to assembledEvents", kind)
		}
	}
	for kind, m := range notify.Meanings {
		check("meaning of the event "+kind, m.Means)
		check("remedy of the event "+kind, m.Remedy)
	}
	if problems < 35 {
		t.Errorf("found %d problems in the code, want at least 35", problems)
	}
}

func TestRussianReport(t *testing.T) {
	for english, want := range map[string]string{
		"node s2 is down: s2 has not renewed its lease for 5s": "узел s2 не отвечает: s2 не продлевает аренду уже 5s",
		"down is online on up":                                 "down: в сети на up",
		"db is failed on s1: it failed on s2: disk I/O error":  "db: сбой на s1: сбой на s2: disk I/O error",
		"there is no quorum: 1 of 3 votes, and 2 are needed":   "нет кворума: голосов 1 из 3, а нужно 2",
		"no node can run it; not s1: it is down; not s2: it does not reach Volume1": "ни один узел не может её запустить; " +
			"не s1: он не работает; не s2: ему недоступен Volume1",
		"Check the SAN: clusterctl csv show 'a is b'":                       "Проверьте SAN: clusterctl csv show 'a is b'",
		"the virtual network lan was added, with the bridge br7, on s2 br8": "добавлена сеть машин lan с мостом br7, on s2 br8",
		"the frobnicator is out of order":                                   "the frobnicator is out of order",
	} {
		if got := russianReport(english); got != want {
			t.Errorf("russianReport(%q) = %q, want %q", english, got, want)
		}
	}
}

// TestEveryPatternKeepsItsValues fills each pattern with random names, and checks that no other pattern takes the text.
func TestEveryPatternKeepsItsValues(t *testing.T) {
	random := rand.New(rand.NewPCG(41, 1))
	for _, p := range reportPatterns() {
		english, want := p.english, p.russian[0]
		for i, kind := range p.slots {
			value := fmt.Sprint([]string{"vm-", "Бухгалтерия-", "10.0.0.1:"}[random.IntN(3)], random.IntN(1000))
			translation := value
			switch kind {
			case wordSlot:
				value, translation = "online", catalogues["ru"].Words["online"]
			case suffixSlot:
				value, translation = "", ""
			}
			english, want = strings.Replace(english, "%s", value, 1), want+translation+p.russian[i+1]
		}
		if got := russianReport(english); got != want {
			t.Errorf("russianReport(%q) = %q, want %q", english, got, want)
		}
	}
}

// FuzzRussianReport checks that a translation loses no digit of the text, since no pattern drops a value.
func FuzzRussianReport(f *testing.F) {
	for _, text := range assembledEvents {
		f.Add(text)
	}
	f.Add(strings.Repeat("1 is ", 300))
	f.Fuzz(func(t *testing.T, text string) {
		got := russianReport(text)
		for _, digit := range "0123456789" {
			if strings.Count(got, string(digit)) != strings.Count(text, string(digit)) {
				t.Errorf("russianReport(%q) = %q, want the same digits", text, got)
			}
		}
	})
}
