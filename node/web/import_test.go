package web

import (
	"html"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"quorate/cluster/api/apipb"
)

// importedCards gives the VM "gateway" three NICs, of which two were in the same VLAN.
func importedCards(r *apipb.VmImportRequest) (cards []*apipb.ImportedCard) {
	if r.Name != "gateway" {
		return nil
	}
	for _, vlan := range []uint32{0, 20, 20} {
		cards = append(cards, &apipb.ImportedCard{From: "<b>100%s", FromVlan: vlan})
	}
	return cards
}

func TestImportAsksForEachFormerNetwork(t *testing.T) {
	c, s := serve(t, &fake{})
	b := browser(t, c, s, "anna")
	form := url.Values{"do": {"import"}, "step": {"check"}, "files": {"shop.ova"}, "name": {"gateway"}, "mac": {"keep,new"}}
	page := send(t, b, s.URL+"/wizard", form)
	choices := regexp.MustCompile(`(?s)<select[^>]* name="(network-\w+)".*?<option value="([^"]+)"`).FindAllStringSubmatch(page, -1)
	if len(choices) != 2 || !strings.Contains(page, "New network for &lt;b&gt;100%s (VLAN 20)") {
		t.Fatalf("the form has %d choices, want one for each VLAN:\n%s", len(choices), page)
	}
	for _, choice := range choices {
		form.Set(choice[1], html.UnescapeString(choice[2]))
	}
	page = send(t, b, s.URL+"/wizard", form)
	open, folded, _ := strings.Cut(page, "<summary>Not taken over")
	if !strings.Contains(open, "the sound card") || strings.Contains(open, "svga") {
		t.Errorf("want only the major loss unfolded:\n%s", open)
	}
	for _, want := range []string{"&lt;svga&gt;", "100%s@0=", "100%s@20=", "keep,new"} {
		if !strings.Contains(folded, want) {
			t.Errorf("the plan lacks %q:\n%s", want, folded)
		}
	}
}
