package test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"strings"
	"testing"
)

// untestedHeaders returns the statements in the headers of if and switch that set nothing which the conditions test.
func untestedHeaders(file *ast.File) (out []ast.Stmt) {
	for node := range ast.Preorder(file) {
		var first ast.Stmt
		var conditions []ast.Expr
		switch s := node.(type) {
		case *ast.IfStmt:
			first = s.Init
			conditions = append(conditions, s.Cond)
		case *ast.SwitchStmt:
			first = s.Init
			if s.Tag != nil {
				conditions = append(conditions, s.Tag)
			}
			for _, clause := range s.Body.List {
				conditions = append(conditions, clause.(*ast.CaseClause).List...)
			}
		}
		if first != nil && !setsAnyOf(first, conditions) {
			out = append(out, first)
		}
	}
	return out
}

func setsAnyOf(statement ast.Stmt, conditions []ast.Expr) bool {
	isSet := map[string]bool{}
	switch s := statement.(type) {
	case *ast.AssignStmt:
		for _, target := range s.Lhs {
			isSet[types.ExprString(target)] = true
		}
	case *ast.IncDecStmt:
		isSet[types.ExprString(s.X)] = true
	}
	for _, condition := range conditions {
		for node := range ast.Preorder(condition) {
			if e, is := node.(ast.Expr); is && isSet[types.ExprString(e)] {
				return true
			}
		}
	}
	return false
}

func TestUntestedHeadersAreRecognized(t *testing.T) {
	for body, want := range map[string]int{
		"if err := f(); err != nil {}":          0,
		"if a.n++; a.n > 3 {}":                  0,
		"switch n := f(); { case n > 1: }":      0,
		"if reverse(jobs); asJSON() {}":         1,
		"if a.x = 1; a.y > 0 {}":                1,
		"if ok {} else if note(err); failed {}": 1,
		"switch sort(all); len(all) {}":         1,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p; func _() {"+body+"}", 0)
		if err != nil {
			t.Fatal(err)
		}
		if got := len(untestedHeaders(file)); got != want {
			t.Errorf("%s has %d untested statements, want %d", body, got, want)
		}
	}
}

func TestHeadersHoldOnlyWhatTheyTest(t *testing.T) {
	positions := token.NewFileSet()
	err := filepath.WalkDir("..", func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() && path != ".." && (strings.HasPrefix(entry.Name(), ".") || entry.Name() == "node_modules" || path == "../bin") {
			return filepath.SkipDir
		}
		if filepath.Ext(path) != ".go" {
			return nil
		}
		file, err := parser.ParseFile(positions, path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil || ast.IsGenerated(file) {
			return err
		}
		for _, statement := range untestedHeaders(file) {
			t.Errorf("%s: the condition does not test this statement: put it on its own line", positions.Position(statement.Pos()))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
