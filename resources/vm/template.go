package vm

import (
	"slices"

	"go.yaml.in/yaml/v4"

	"quorate/internal/catalog"
)

// ErrTemplate means that a VM is a template, and does not start.
var ErrTemplate = catalog.IsATemplate.Err()

// SetTemplate durably writes to the settings in folder whether the VM is a template.
func SetTemplate(folder string, is bool) error {
	value := ""
	if is {
		value = "true"
	}
	return edit(folder, func(fields *yaml.Node) { setField(fields, "template", value) })
}

// Startable returns an ErrTemplate for a VM that is a template.
func (s Settings) Startable() error {
	if s.Template {
		return catalog.TemplateCannotStart.Err(s.Name, ErrTemplate)
	}
	return nil
}

// setField sets a field of settings that is a single value, or removes it if the value is empty.
func setField(fields *yaml.Node, key, value string) {
	for i := 0; i+1 < len(fields.Content); i += 2 {
		if fields.Content[i].Value == key {
			fields.Content = slices.Delete(fields.Content, i, i+2)
			break
		}
	}
	if value != "" {
		var name, node yaml.Node
		name.SetString(key)
		node.SetString(value)
		if value == "true" {
			node.Tag = "!!bool"
		}
		fields.Content = append(fields.Content, &name, &node)
	}
}
