package edited

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestNumbersAreDecimal(t *testing.T) {
	type nic struct {
		VLAN int `yaml:"vlan"`
	}
	type file struct {
		Port   *uint16        `yaml:"port"`
		Memory int64          `yaml:"memory" measure:"memory-mib"`
		Text   string         `yaml:"text"`
		List   []int          `yaml:"list"`
		ByName map[string]int `yaml:"by-name"`
		NICs   []nic          `yaml:"nics"`
	}
	for text, want := range map[string]file{
		"port: 07401":                  {Port: new(uint16(7401))},
		`port: "010"`:                  {Port: new(uint16(10))},
		"port: !!int 010":              {Port: new(uint16(10))},
		"memory: 01024":                {Memory: 1024},
		"memory: 010GiB":               {Memory: 10240},
		"list: [010, 09, -010, 00]":    {List: []int{10, 9, -10, 0}},
		"list: [0x2a, 0o52, 1_000]":    {List: []int{42, 42, 1000}},
		"by-name: {010: 010}":          {ByName: map[string]int{"010": 10}},
		"nics: [{vlan: 042}]":          {NICs: []nic{{42}}},
		"nics: [{<<: {vlan: 042}}]":    {NICs: []nic{{42}}},
		"nics: [{<<: [{vlan: 042}]}]":  {NICs: []nic{{42}}},
		"nics: [&a {vlan: 042}, *a]":   {NICs: []nic{{42}, {42}}},
		"text: 0640":                   {Text: "0640"},
		"text: &a 010\nlist: [*a]":     {Text: "010", List: []int{10}},
		"list: [&a 010, 1]\ntext: *a ": {Text: "010", List: []int{10, 1}},
	} {
		for name, read := range map[string]func([]byte, any) error{"Strict": Strict, "First": First, "Lenient": Lenient} {
			var got file
			if err := read([]byte(text), &got); err != nil || !cmp.Equal(got, want) {
				t.Errorf("%s(%q): %v (-want +got):\n%s", name, text, err, cmp.Diff(want, got))
			}
		}
	}
	if err := Strict([]byte("nics: [&a {<<: *a}]"), &file{}); err == nil {
		t.Error("a mapping that merges itself was accepted")
	}
}
