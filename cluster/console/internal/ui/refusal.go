package ui

import (
	"slices"
	"strings"

	"quorate/cluster/console/internal/i18n"
	"quorate/internal/message"
	"quorate/internal/rpcerr"
)

// refuse shows an error in a form. The field that the error is about is marked, and the flags that it names are shown as the labels of
// their fields.
func (v *WizardView) refuse(p *Page, err error) {
	text := rpcerr.TextOf(err)
	r := i18n.Renderer(p.Lang)
	r.Flag = func(flag string) string {
		if f := v.fieldFor(flag); f != nil {
			return p.T("“%s”", p.T(f.Label))
		}
		return "--" + flag
	}
	shown, known := r.Render(text.Message(), message.Sentence)
	if !known || !text.IsCoded() {
		shown = i18n.ErrorText(p.Lang, err)
	}
	v.Fault = i18n.Sentence(shown)
	if f := v.fieldFor(text.Field()); f != nil {
		f.Refused = true
		v.Unfolded = v.Unfolded || f.Advanced
	}
}

// fieldFor returns the field that stands for a flag of clusterctl, or nil.
func (v *WizardView) fieldFor(flag string) *Field {
	for _, fields := range [][]Field{v.Fields, v.Advanced, v.Secrets} {
		i := slices.IndexFunc(fields, func(f Field) bool {
			return f.Label != "" && flag != "" && (f.Flag == flag || f.Flag == "" && strings.ReplaceAll(f.Name, "_", "-") == flag)
		})
		if i >= 0 {
			return &fields[i]
		}
	}
	return nil
}
