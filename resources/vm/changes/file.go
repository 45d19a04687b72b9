package changes

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"slices"

	"go.yaml.in/yaml/v4"

	"quorate/host/files/durable"
	"quorate/internal/catalog"
	"quorate/resources/vm"
)

// rewrite durably changes the settings file in folder from its current settings to new ones. Unchanged
// settings stay as they were written, with their comments. putBack restores the file, unless it has been
// edited since.
func rewrite(folder string, was, next vm.Settings) (putBack func() error, err error) {
	return rewriteBy(durable.WriteLike, folder, was, next)
}

// writeEvenIfFull is durable.WriteLike for a change that frees space. On a full volume it overwrites settings
// that are within one block, which is a single write to the disk.
func writeEvenIfFull(path string, text []byte, like fs.FileInfo) error {
	err := durable.WriteLike(path, text, like)
	if durable.IsFull(err) && like.Size() <= durable.Block && durable.Overwrite(path, text) == nil {
		return nil
	}
	return err
}

// rewriteBy is rewrite with a function that replaces the file.
func rewriteBy(write func(string, []byte, fs.FileInfo) error, folder string, was, next vm.Settings) (putBack func() error, err error) {
	file := vm.SettingsPath(folder)
	info, err := os.Stat(file)
	if err != nil {
		return nil, err
	}
	before, err := vm.ReadSettings(folder)
	if err != nil {
		return nil, err
	}
	after, err := rewritten(folder, before, was, next)
	if err != nil {
		return nil, catalog.FileUnchanged.Err(file, err)
	}
	if err := write(file, after, info); err != nil {
		return nil, catalog.FileUnchanged.Err(file, err)
	}
	return func() error {
		now, err := vm.ReadSettings(folder)
		if err != nil || !bytes.Equal(now, after) {
			return errors.Join(catalog.FileEditedMeanwhile.Err(file), err)
		}
		return write(file, before, info)
	}, nil
}

// rewritten is the text of a settings file after a change.
func rewritten(folder string, text []byte, was, next vm.Settings) ([]byte, error) {
	var from, to yaml.Node
	if err := errors.Join(from.Encode(was), to.Encode(next)); err != nil {
		return nil, err
	}
	after, got, err := vm.Amend(folder, text, func(fields *yaml.Node) { merge(fields, &from, &to) })
	if err != nil {
		return nil, err
	}
	is, err := got.Encode()
	if err != nil {
		return nil, err
	}
	if want, err := next.Encode(); err != nil || !bytes.Equal(is, want) {
		return nil, errors.Join(catalog.SettingsWithAnchors.Err(), err)
	}
	return after, nil
}

// merge applies the difference between from and to to node.
func merge(node, from, to *yaml.Node) {
	switch to.Kind {
	case yaml.MappingNode:
		mergeFields(node, from, to)
	case yaml.SequenceNode:
		mergeItems(node, from, to)
	}
}

func mergeFields(node, from, to *yaml.Node) {
	for i := 0; i+1 < len(to.Content); i += 2 {
		key, value := to.Content[i], to.Content[i+1]
		was, have := field(from, key.Value), field(node, key.Value)
		switch {
		case was != nil && sameNode(was, value):
		case have == nil:
			node.Content = append(node.Content, key, value)
		case was != nil && have.Kind == value.Kind && value.Kind != yaml.ScalarNode:
			merge(have, was, value)
		default:
			value.HeadComment = have.HeadComment
			value.LineComment = have.LineComment
			value.FootComment = have.FootComment
			*have = *value
		}
	}
	for i := len(from.Content) - 2; i >= 0; i -= 2 {
		if key := from.Content[i].Value; field(to, key) == nil {
			dropField(node, key)
		}
	}
}

// mergeItems changes a list from which items were removed, or in which some were changed and others
// appended.
func mergeItems(node, from, to *yaml.Node) {
	if len(node.Content) == 0 {
		node.Style = 0 // an empty list is written as []
	}
	if len(to.Content) < len(from.Content) {
		kept, next := []*yaml.Node{}, 0
		for i, item := range from.Content {
			if next < len(to.Content) && i < len(node.Content) && sameNode(item, to.Content[next]) {
				kept, next = append(kept, node.Content[i]), next+1
			}
		}
		node.Content = kept
		if next < len(to.Content) { // other items were changed too
			node.Content = to.Content
		}
		return
	}
	for i, item := range to.Content {
		switch {
		case i >= len(node.Content):
			node.Content = append(node.Content, item)
		case i < len(from.Content) && !sameNode(from.Content[i], item):
			if item.Kind == yaml.ScalarNode {
				*node.Content[i] = *item
			}
			merge(node.Content[i], from.Content[i], item)
		}
	}
}

// field is the value of a key in a mapping, or nil.
func field(mapping *yaml.Node, key string) *yaml.Node {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return mapping.Content[i+1]
		}
	}
	return nil
}

func dropField(mapping *yaml.Node, key string) {
	for i := 0; i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			mapping.Content = slices.Delete(mapping.Content, i, i+2)
			return
		}
	}
}

func sameNode(a, b *yaml.Node) bool {
	return a.Kind == b.Kind && a.Value == b.Value && slices.EqualFunc(a.Content, b.Content, sameNode)
}
