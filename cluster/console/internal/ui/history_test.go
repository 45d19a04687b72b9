package ui

import (
	"testing"

	"quorate/cluster/console/internal/i18n"
)

func TestMeaningsOfStatesAreTranslated(t *testing.T) {
	for kind, m := range stateMeanings {
		for _, text := range []string{m.Means, m.Remedy} {
			if i18n.Reported(text).In("ru") == text {
				t.Errorf("the meaning of the event %s lacks a translation: %s", kind, text)
			}
		}
	}
}
