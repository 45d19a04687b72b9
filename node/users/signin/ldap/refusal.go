package ldap

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Refusals that Active Directory gives only if the password is right, so that the user may be told of them.
var (
	ErrPasswordExpired = errors.New("the password has expired or must be changed")
	ErrRestricted      = errors.New("the account may not sign in at this time or from this computer")
)

// windowsErrors explains the Win32 error codes (MS-ERREF, section 2.2) that Active Directory puts into the diagnostic message
// of a failed bind, as in "AcceptSecurityContext error, data 52e, v4563". Its LDAP result code is the same for all of them.
var windowsErrors = map[string]error{
	"525": errors.New("the user does not exist"),
	"52e": errors.New("the password is wrong, or the user is in the group Protected Users"),
	"52f": errors.New("a restriction of the account prevents it, such as the group Protected Users"),
	"530": ErrRestricted,
	"531": ErrRestricted,
	"532": ErrPasswordExpired,
	"533": errors.New("the account is disabled"),
	"568": errors.New("the user is in too many groups"),
	"569": errors.New("the account lacks the right to log on from the network"),
	"701": errors.New("the account has expired"),
	"773": ErrPasswordExpired,
	"775": errors.New("the account is locked out"),
}

var windowsErrorCode = regexp.MustCompile(`\bdata ([0-9a-f]+)\b`)

// reasonOf returns why a server has refused a bind with a password, which a server might repeat in its message.
func reasonOf(refusal error, password string) error {
	text := refusal.Error()
	code := windowsErrorCode.FindStringSubmatch(text)
	if password != "" {
		text = strings.ReplaceAll(text, password, "***")
	}
	if code != nil && windowsErrors[code[1]] != nil {
		return fmt.Errorf("%w; the server says %.300q", windowsErrors[code[1]], text)
	}
	return fmt.Errorf("the server says %.300q", text)
}
