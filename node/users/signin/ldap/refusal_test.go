package ldap

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/go-ldap/ldap/v3"
)

func TestReasonOfARefusal(t *testing.T) {
	refusal := errors.New("80090308: LdapErr: DSID-0C09044E, comment: AcceptSecurityContext error, data 532, v4563 for hunter2")
	if reason := reasonOf(refusal, "hunter2"); !errors.Is(reason, ErrPasswordExpired) || strings.Contains(reason.Error(), "hunter2") {
		t.Errorf("reason = %v, want an expired password, without the password", reason)
	}
	if reason := reasonOf(errors.New("Account inactivated"), "x"); !strings.Contains(reason.Error(), "Account inactivated") {
		t.Errorf("reason = %v, want the server's text", reason)
	}
}

func TestEntryWithoutAccountExpires(t *testing.T) {
	attributes := map[string][]string{"objectSid": {"\x01\x01\x00\x00\x00\x00\x00\x05\x12\x00\x00\x00"}, "userAccountControl": {"512"}}
	for _, unknown := range []bool{true, false} {
		if u, err := activeDirectoryUser(ldap.NewEntry("cn=a", attributes), time.Now()); err != nil || u.ExpiryUnknown != unknown {
			t.Errorf("the user of %q = %+v, %v, want ExpiryUnknown = %v", attributes, u, err, unknown)
		}
		attributes["accountExpires"] = []string{"0"}
	}
}
