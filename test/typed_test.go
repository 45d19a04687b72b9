package test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var (
	verb  = regexp.MustCompile(`%(?:%|[-+# 0]*[0-9.]*[a-zA-Z])`)
	typed = regexp.MustCompile("`[^`]*`")
)

// TestNamesInCommandsAreQuoted checks that names in suggested commands are quoted. Names may contain spaces,
// and a command must work as printed.
func TestNamesInCommandsAreQuoted(t *testing.T) {
	for _, p := range packages(t) {
		if strings.HasPrefix(strings.TrimPrefix(p.ImportPath, module), "test") {
			continue
		}
		for _, name := range append(p.GoFiles, p.CgoFiles...) {
			fset := token.NewFileSet()
			f, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, 0)
			if err != nil {
				t.Fatal(err)
			}
			ast.Inspect(f, func(n ast.Node) bool {
				call, is := n.(*ast.CallExpr)
				if !is {
					return true
				}
				for i, arg := range call.Args {
					for _, at := range inCommands(literal(arg)) {
						if i+1+at < len(call.Args) && !quotes(call.Args[i+1+at]) {
							t.Errorf("%s: the command in this message has a name or file that is not within shell.Quote", fset.Position(call.Args[i+1+at].Pos()))
						}
					}
				}
				return true
			})
		}
	}
}

// literal is the text of an expression of literals alone.
func literal(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value) // a number is none
		return text
	case *ast.BinaryExpr:
		return literal(e.X) + literal(e.Y)
	}
	return ""
}

// inCommands returns the indexes of the %s verbs in a format that are part of a clusterctl command.
func inCommands(format string) (out []int) {
	for _, span := range typed.FindAllStringIndex(format, -1) {
		if !strings.HasPrefix(format[span[0]+1:], "clusterctl ") {
			continue
		}
		number := 0
		for _, v := range verb.FindAllStringIndex(format, -1) {
			text := format[v[0]:v[1]]
			if text == "%s" && v[0] > span[0] && v[1] < span[1] {
				out = append(out, number)
			}
			if text != "%%" {
				number++
			}
		}
	}
	return out
}

// quotes reports whether an expression is quoted for a shell.
func quotes(e ast.Expr) bool {
	call, is := e.(*ast.CallExpr)
	if !is {
		return false
	}
	switch f := call.Fun.(type) {
	case *ast.SelectorExpr:
		return f.Sel.Name == "Quote"
	case *ast.Ident:
		return f.Name == "Quote"
	}
	return false
}
