package web

import (
	"fmt"
	"html"
	"strconv"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"quorate/cluster/api/apipb"
	"quorate/resources/vm/vmsetting"
)

// otherValue returns what a user types to change a setting, and the value that this means. Numbers have a leading zero.
func otherValue(row vmsetting.Setting, current string) (typed string, value any) {
	switch row.Kind {
	case vmsetting.Word:
		word := row.Words[0]
		if word == current {
			word = row.Words[1]
		}
		return word, word
	case vmsetting.Switch:
		return strconv.FormatBool(current != "true"), current != "true"
	case vmsetting.Count:
		n := row.Max
		if n == 0 {
			n = 10
		}
		return fmt.Sprintf("0%d", n), n
	case vmsetting.Memory:
		return fmt.Sprintf("0%d MiB", row.Min+42), row.Min + 42
	case vmsetting.Duration:
		return "042m", 42 * time.Minute
	case vmsetting.Tags:
		return "a, b", []string{"a", "b"}
	default:
		return "042", "042"
	}
}

func TestEverySettingHasAFieldInItsForm(t *testing.T) {
	for _, row := range vmsetting.For(&apipb.VmSet{}) {
		t.Run(row.Key, func(t *testing.T) {
			f := annotatedFake(&fake{})
			c, s := serve(t, f)
			b := browser(t, c, s, "anna")
			form := filledForm(t, b, s.URL+"/wizard?name=vWS08-WEB01&do="+string(row.Form), "")
			if !form.Has(row.Flag) {
				t.Fatalf("the form %s has %v, want a field %s", row.Form, form, row.Flag)
			}
			typed, want := otherValue(row, form.Get(row.Flag))
			form.Set(row.Flag, typed)
			hasAll(t, html.UnescapeString(send(t, b, s.URL+"/wizard", form)), "vm set vWS08-WEB01 --"+row.Flag)
			confirmForm(t, c, b, s.URL, form)
			requests := f.vms.recorded()
			if len(requests) != 1 {
				t.Fatalf("requests = %v, want one", requests)
			}
			got := vmsetting.Read(requests[0].(*apipb.VmChangeRequest).GetSet())
			if diff := cmp.Diff(vmsetting.Values{row.Key: want}, got); diff != "" {
				t.Errorf("the request after typing %q (-want +got):\n%s", typed, diff)
			}
		})
	}
}
