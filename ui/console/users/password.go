package users

import (
	"unicode/utf8"

	"quorate/cluster/access/credential"
	"quorate/cluster/api/apipb"
	"quorate/ui/console/i18n"
)

// IsLocal reports whether an account has its password in the cluster, and not in a directory.
func IsLocal(a *apipb.AccountInfo) bool { return a != nil && a.Directory == "" }

// CheckNewPassword checks the two fields of a new password.
func CheckNewPassword(password, again string) error {
	if password != again {
		return i18n.Fault("the two new passwords differ: type them again")
	}
	if utf8.RuneCountInString(password) < credential.MinPasswordLength {
		return i18n.Fault("the new password is too short: use at least %d characters", credential.MinPasswordLength)
	}
	return nil
}
