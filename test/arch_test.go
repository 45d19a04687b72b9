package test

import (
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

type pkg struct {
	ImportPath string
	Dir        string
	Doc        string
	Imports    []string
	GoFiles    []string
	CgoFiles   []string
}

// packages lists the module's packages with their imports.
func packages(t *testing.T) []pkg {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Dir,Doc,Imports,GoFiles,CgoFiles", "./...")
	cmd.Dir = ".."
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var list []pkg
	for d := json.NewDecoder(strings.NewReader(string(out))); d.More(); {
		var p pkg
		if err := d.Decode(&p); err != nil {
			t.Fatal(err)
		}
		list = append(list, p)
	}
	return list
}

const module = "quorate/"

// pure maps the packages with decision logic to their allowed imports outside the standard library.
var pure = map[string][]string{
	"quorum":     nil,
	"resources":  {"quorate/internal/quantity"},
	"migration":  {"quorate/internal/shell"},
	"csv":        nil,
	"csv/volume": {"quorate/csv", "quorate/disk"},

	"cluster/fence/storagelease": {"quorate/cluster/fence", "quorate/disk"},

	"cluster": {
		"quorate/quorum", "quorate/resources", "quorate/migration", "quorate/csv", "quorate/disk", "quorate/cluster/clusterpb",
		"quorate/internal/shell", "quorate/internal/quantity", "quorate/protection/schedule", "google.golang.org/protobuf/",
		"quorate/internal/message/messagepb", "quorate/cluster/internal/notes", "quorate/cluster/internal/depend",
		"quorate/cluster/internal/evidence", "quorate/internal/netplan", "quorate/cluster/internal/imageplan",
		"quorate/cluster/internal/estatestate",
	},
	"internal/netplan": {
		"quorate/internal/netplan/netplanpb", "quorate/internal/quantity", "google.golang.org/protobuf/", "golang.org/x/text/unicode/norm",
	},
	"cluster/internal/netproof": {"quorate/cluster", "quorate/cluster/clusterpb", "quorate/internal/netplan", "google.golang.org/protobuf/"},

	"protection":          nil,
	"protection/schedule": {"quorate/internal/quantity", "golang.org/x/text/unicode/norm"},

	"cluster/notify": {
		"quorate/cluster", "quorate/disk", "quorate/cluster/clusterpb", "quorate/internal/message/messagepb", "google.golang.org/protobuf/",
	},

	"resources/vm/appliance": {"quorate/internal/edited", "quorate/internal/charset"},

	"internal/quantity": {"golang.org/x/text/unicode/norm", "quorate/internal/sizetext"},
	"internal/sizetext": nil,
	"internal/shell":    nil,
	"internal/message":  {"quorate/internal/shell", "quorate/internal/sizetext"},
	"internal/catalog":  nil,

	"cluster/internal/depend":   {"quorate/cluster/clusterpb", "quorate/resources"},
	"cluster/internal/evidence": {"quorate/cluster/clusterpb"},
	"cluster/internal/promise": {
		"quorate/cluster", "quorate/cluster/clusterpb", "quorate/cluster/internal/evidence", "quorate/cluster/internal/ups",
		"quorate/cluster/internal/imageplan",
	},
	"cluster/internal/estatestate": {"quorate/cluster/clusterpb"},
	"cluster/internal/imageplan":   {"quorate/cluster/clusterpb"},
	"cluster/internal/imageproof": {
		"quorate/cluster", "quorate/cluster/clusterpb", "quorate/cluster/keeper/keeperpb", "quorate/disk", "quorate/internal/quantity",
	},
	"cluster/internal/ups":      {"quorate/cluster/clusterpb"},
	"cluster/internal/series":   {"quorate/cluster/clusterpb"},
	"cluster/internal/slowness": {"quorate/cluster/internal/series"},
	"cluster/internal/notes":    {"quorate/cluster/clusterpb", "quorate/internal/message/messagepb"},
}

// forAllPure are the packages that every pure package may import. mutant is a no-op except in the simulator.
var forAllPure = []string{module + "internal/mutant", module + "internal/message", module + "internal/catalog"}

// impure lists the standard packages that give access to I/O, randomness or concurrency.
var impure = []string{
	"os", "os/exec", "net", "net/http", "math/rand", "math/rand/v2", "crypto/rand", "log", "log/slog", "syscall", "sync", "unsafe",
}

func TestDecisionLogicIsPure(t *testing.T) {
	for _, p := range packages(t) {
		may, ok := pure[strings.TrimPrefix(p.ImportPath, module)]
		if !ok {
			continue
		}
		for _, imp := range p.Imports {
			for _, bad := range impure {
				if imp != bad {
					continue
				}
				if !strings.HasSuffix(p.ImportPath, "csv/volume") || bad != "sync" && (bad != "syscall" || !onlyNames(t, p)) {
					t.Errorf("%s imports %s, but decision logic must be pure", p.ImportPath, imp)
				}
			}
			if strings.Contains(imp, ".") || strings.HasPrefix(imp, module) {
				allowed := slices.Contains(forAllPure, imp)
				for _, prefix := range may {
					allowed = allowed || imp == prefix || strings.HasSuffix(prefix, "/") && strings.HasPrefix(imp, prefix)
				}
				if !allowed {
					t.Errorf("%s imports %s, which is not among its allowed imports", p.ImportPath, imp)
				}
			}
		}
	}
}

// onlyNames reports whether a package uses only errno and file type constants from syscall. It reports any
// other use as a test error.
func onlyNames(t *testing.T, p pkg) bool {
	t.Helper()
	only := true
	for _, name := range p.GoFiles {
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(f, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if x, ok := sel.X.(*ast.Ident); ok && x.Name == "syscall" && !posixName.MatchString(sel.Sel.Name) {
				t.Errorf("%s uses syscall.%s, want only POSIX names", fset.Position(n.Pos()), sel.Sel.Name)
				only = false
			}
			return true
		})
	}
	return only
}

var posixName = regexp.MustCompile(`^(E[A-Z0-9]+|S_I[A-Z]+|Errno)$`)

// TestNoClockInPurePackages looks for calls that read the clock, wait or begin a
// goroutine.
func TestNoClockInPurePackages(t *testing.T) {
	forbidden := map[string]bool{
		"Now": true, "Since": true, "Until": true, "Sleep": true, "After": true, "Tick": true, "NewTimer": true, "NewTicker": true,
		"AfterFunc": true,
	}
	for _, p := range packages(t) {
		if _, ok := pure[strings.TrimPrefix(p.ImportPath, module)]; !ok {
			continue
		}
		for _, name := range p.GoFiles {
			fset := token.NewFileSet()
			f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(f, func(n ast.Node) bool {
				switch n := n.(type) {
				case *ast.GoStmt:
					t.Errorf("%s starts a goroutine in a pure package", fset.Position(n.Pos()))
				case *ast.SelectorExpr:
					if x, ok := n.X.(*ast.Ident); ok && x.Name == "time" && forbidden[n.Sel.Name] {
						t.Errorf("%s reads the clock or sleeps in a pure package; pass the time as an argument", fset.Position(n.Pos()))
					}
				}
				return true
			})
		}
	}
}

// layers lists clusterd's packages from the lowest to the highest. Each may import adapters and the layers
// before it. noded's package is independent of them.
var layers = []string{
	"cluster/replica", "cluster/options", "cluster/peer", "cluster/vacate", "cluster/reach", "cluster/survey", "cluster/sitelink",
	"cluster/listen", "cluster/internal/witnessdir", "cluster/internal/record", "cluster/internal/history",
	"cluster/internal/claim", "cluster/internal/relay", "cluster/backupjob", "cluster/checkpoint", "cluster/internal/sourcemount",
	"cluster/internal/fill",
	"cluster/agent", "cluster/answer",
	"cluster/internal/tagview", "cluster/internal/announce",
	"cluster/notifier", "cluster/member", "cluster/internal/networks",
	"cluster/internal/signin", "cluster/internal/quota", "cluster/internal/submission",
	"cluster/internal/provisioner", "cluster/internal/vmimport", "cluster/internal/relocate", "cluster/internal/checker",
	"cluster/internal/rehearsal",
	"cluster/internal/estate", "cluster/internal/upkeep", "cluster/internal/appliance", "cluster/internal/consolecert",
	"cluster/internal/sampler", "cluster/protect", "cluster/site", "cluster/metrics", "cluster/console", "cluster/keys",
	"cluster/seed", "cluster/api", "cluster/node",
}

// layerOf returns the path of a package in the module. The console's internal packages belong to its layer.
func layerOf(importPath string) string {
	rel := strings.TrimPrefix(importPath, module)
	if strings.HasPrefix(rel, "cluster/console/internal/") {
		return "cluster/console"
	}
	return rel
}

// TestConsoleToolkitKnowsNoPage checks the direction of imports within the console.
func TestConsoleToolkitKnowsNoPage(t *testing.T) {
	const pages = module + "cluster/console/internal/pages/"
	for _, p := range packages(t) {
		if !strings.HasPrefix(p.ImportPath, module+"cluster/console/") || strings.HasPrefix(p.ImportPath, pages) {
			continue
		}
		for _, imp := range p.Imports {
			if strings.HasPrefix(imp, pages) {
				t.Errorf("%s imports %s; only the console and other pages may", p.ImportPath, imp)
			}
		}
	}
}

func TestClusterdLayersAreInOrder(t *testing.T) {
	for _, p := range packages(t) {
		rel := layerOf(p.ImportPath)
		at := slices.Index(layers, rel)
		for _, imp := range p.Imports {
			below := slices.Index(layers, strings.TrimPrefix(imp, module))
			if at >= 0 && below >= at {
				t.Errorf("%s imports %s, which is a higher layer", rel, imp)
			}
			if at < 0 && below >= 0 && !strings.HasPrefix(rel, "cmd/clusterd") && !strings.HasPrefix(rel, "test") {
				t.Errorf("%s imports %s, which is internal to clusterd", rel, imp)
			}
		}
	}
}

// tools are packages of internal that any other may import.
var tools = []string{
	"internal/tempdir", "internal/trash", "internal/qmp", "internal/mutant", "internal/bounded", "internal/socket", "internal/procfs",
	"internal/quantity", "internal/image", "internal/choice", "internal/edited", "internal/durable", "internal/shell", "internal/cloudinit",
	"internal/secret", "internal/limit", "internal/qga", "internal/netbridge", "internal/qemucaps", "internal/child",
	"internal/knowndir", "internal/sparse", "internal/treecopy", "internal/vhd",
	"internal/chain", "internal/charset", "internal/vmwords", "internal/vmsetting", "internal/sshdir", "internal/qemudisk",
	"internal/hold", "internal/mounttable", "internal/qcow2header", "internal/rpcerr", "internal/beneath",
	"internal/apiheader", "internal/proxy",
}

// TestAdaptersKnowNoOtherAdapter checks that an adapter imports only its parent, disk and its subpackages,
// generated code and the shared tools.
func TestAdaptersKnowNoOtherAdapter(t *testing.T) {
	everyones := func(rel, imp string) bool {
		return imp == "disk" || strings.HasPrefix(imp, "disk/") || slices.Contains(tools, imp) || slices.Contains(forAllPure, module+imp) ||
			strings.HasSuffix(imp, "pb") ||
			strings.HasSuffix(imp, "connect") || strings.HasPrefix(imp, rel+"/")
	}
	for _, p := range packages(t) {
		rel := strings.TrimPrefix(p.ImportPath, module)
		top, _, below := strings.Cut(rel, "/")
		if !below || rel == "cluster/keeper" || slices.Contains(layers, layerOf(p.ImportPath)) || top == "cmd" || top == "test" ||
			top == "internal" || top == "packaging" || pure[rel] != nil {
			continue
		}
		for _, imp := range p.Imports {
			imp, ours := strings.CutPrefix(imp, module)
			if !ours || everyones(rel, imp) {
				continue
			}
			parent := filepath.Dir(rel)
			if imp == parent || strings.HasPrefix(parent+"/", imp+"/") {
				continue
			}
			if _, isPure := pure[imp]; isPure && strings.HasPrefix(rel, "cluster/") {
				continue // cluster combines the pure packages, and so may its subpackages
			}
			if parent == "resources/vm" && imp == "resources/vm/qemuimg" {
				continue // the only way to run qemu-img on what a guest may have written
			}
			if rel == "resources/vm/qemuimg" && (imp == "protection" || imp == "protection/export") {
				continue // the only NBD server, for the disks that qemu-nbd cannot read
			}
			if top == "csv" && imp == "csv/volume" {
				continue // the format, which is pure
			}
			if top == "protection" && imp == "protection/store/qcow2" {
				continue // the format, which opens no file
			}
			t.Errorf("%s imports %s; an adapter may import only its parent, disk and shared utilities", rel, imp)
		}
	}
}

func TestProductKnowsNothingOfTheLab(t *testing.T) {
	for _, p := range packages(t) {
		rel := strings.TrimPrefix(p.ImportPath, module)
		if strings.HasPrefix(rel, "test") || strings.HasPrefix(rel, "internal/testkit/") || rel == "cmd/clusterlab" {
			continue
		}
		for _, imp := range p.Imports {
			if strings.HasPrefix(imp, module+"test") || strings.HasPrefix(imp, module+"internal/testkit/") {
				t.Errorf("product package %s imports test package %s", rel, imp)
			}
		}
	}
}

// TestEveryPackageHasOneDoc checks that each package has exactly one package comment. Fully generated
// packages are exempt.
func TestEveryPackageHasOneDoc(t *testing.T) {
	for _, p := range packages(t) {
		docs, written := 0, 0
		for _, name := range append(p.GoFiles, p.CgoFiles...) {
			if strings.HasSuffix(name, ".pb.go") || strings.HasSuffix(name, ".connect.go") {
				continue
			}
			written++
			f, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.PackageClauseOnly|parser.ParseComments)
			if err != nil {
				t.Fatal(err)
			}
			if f.Doc != nil {
				docs++
			}
		}
		if written > 0 && docs != 1 {
			t.Errorf("%s has %d package docs, want 1", p.ImportPath, docs)
		}
	}
}

// handlerParameter matches a function that takes a request or a stream of the RPC server.
var handlerParameter = regexp.MustCompile(`(?m)^func [^{]*\w \*connect\.(Request|ServerStream|ClientStream|BidiStream)\[`)

func TestMemberHasNoHandlers(t *testing.T) {
	for dir, want := range map[string]bool{"../cluster/api": true, "../cluster/member": false} {
		files, _ := filepath.Glob(dir + "/*.go")
		found := slices.DeleteFunc(files, func(file string) bool {
			source, err := os.ReadFile(file)
			return err == nil && !handlerParameter.Match(source) || strings.HasSuffix(file, "_test.go") || filepath.Base(file) == "deprecated.go"
		})
		if (len(found) > 0) != want {
			t.Errorf("%s has RPC handlers in %v; they belong in cluster/api, and only there", dir, found)
		}
	}
}

// handlerCall matches a call of a handler on the receiver that has all handlers, with an envelope made for it.
var handlerCall = regexp.MustCompile(`\bh\.(\w+\.)?[A-Z]\w*\(\w+,\s+connect\.NewRequest\(.*`)

// A handler that calls another one bypasses the interceptors, and hides that the two share an operation.
func TestNoHandlerCallsAnother(t *testing.T) {
	for _, dir := range []string{"api", "protect", "site"} {
		files, _ := filepath.Glob("../cluster/" + dir + "/*.go")
		for _, file := range files {
			source, err := os.ReadFile(file)
			if err != nil {
				t.Fatal(err)
			}
			if call := handlerCall.Find(source); call != nil && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s has %s; move what the two handlers share into a function", file, call)
			}
		}
	}
}

func TestNoCatchAllPackages(t *testing.T) {
	for _, p := range packages(t) {
		switch filepath.Base(p.ImportPath) {
		case "util", "utils", "common", "helpers", "misc":
			t.Errorf("%s: name the package after its subject", p.ImportPath)
		}
	}
}
