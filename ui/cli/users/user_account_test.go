package users

import (
	"slices"
	"testing"
)

func TestFurtherRolesOfAUser(t *testing.T) {
	flags := userRoleFlags{roleFlags{role: "reader"}, []string{"Operator:web", "admin:a:b"}}
	grants, err := flags.grants()
	var got []string
	for _, g := range grants {
		got = append(got, g.Role+"/"+g.Tag)
	}
	if want := []string{"reader/", "operator/web", "admin/a:b"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("grants = %q, %v; want %q", got, err, want)
	}
}
