package edited

import (
	"reflect"

	"go.yaml.in/yaml/v4"

	"quorate/internal/input/quantity"
)

// decimals copies documents without the leading zeros of their numbers, which YAML would read as octal. The same text stays as it is in a
// string, and an alias can use one node for both. So there is a copy of a node for each type that it is decoded into.
type decimals map[typedNode]*yaml.Node

type typedNode struct {
	node *yaml.Node
	into reflect.Type
}

// copyOf returns the copy of a node that is decoded into type t.
func (d decimals) copyOf(n *yaml.Node, t reflect.Type) *yaml.Node {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if known := d[typedNode{n, t}]; known != nil { // also ends a cycle of aliases, which the decoder then refuses
		return known
	}
	out := *n
	d[typedNode{n, t}] = &out
	if n.Kind == yaml.AliasNode {
		out.Alias = d.copyOf(n.Alias, t)
	}
	if zero := reflect.Zero(t); n.Kind == yaml.ScalarNode && (zero.CanInt() || zero.CanUint() || zero.CanFloat()) {
		out.Value = quantity.Unpad(n.Value)
	}
	if out.Value != n.Value && n.Style == 0 {
		out.Tag = "" // 09 was resolved as a float
	}
	out.Content = nil
	for i, child := range n.Content {
		if into := typeOfChild(n, i, t); into != nil {
			child = d.copyOf(child, into)
		}
		out.Content = append(out.Content, child)
	}
	return &out
}

// typeOfChild returns the type that the child at index i is decoded into if its parent is decoded into t, or nil.
func typeOfChild(parent *yaml.Node, i int, t reflect.Type) reflect.Type {
	switch {
	case parent.Kind == yaml.SequenceNode && t.Kind() == reflect.Slice:
		return t.Elem()
	case parent.Kind != yaml.MappingNode: // a document, or the list of a merge key
		return t
	case i%2 == 0:
		return nil
	case parent.Content[i-1].Value == "<<":
		return t
	case t.Kind() == reflect.Map:
		return t.Elem()
	case t.Kind() == reflect.Struct:
		f, _ := fieldOf(t, parent.Content[i-1].Value)
		return f.Type
	}
	return nil
}
