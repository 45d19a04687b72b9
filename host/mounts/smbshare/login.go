package smbshare

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// Login is an account on an SMB server. User is as typed: anna, CORP\anna or anna@corp.example.
type Login struct{ User, Password string }

const (
	// maxUser is below CIFS_MAX_USERNAME_LEN and CIFS_MAX_DOMAINNAME_LEN in Linux's fs/smb/client.
	maxUser = 255
	// maxPassword is the number of bytes that E_md4hash in Linux's fs/smb/client/smbencrypt.c reads.
	maxPassword = 128
)

// securityOption matches the mount options of SELinux and Smack. The kernel removes them from the option string
// before the SMB client sees it, and at that stage a doubled comma is not an escape.
var securityOption = regexp.MustCompile(`,((fs|def|root)?context|seclabel|smackfs(def|floor|hat|root|transmute))(=|,|$)`)

// Check reports why the login cannot be used. It does not contact a server, and its errors never contain the password.
func (l Login) Check() error {
	domain, user := l.splitUser()
	switch {
	case strings.TrimSpace(user) == "":
		return errors.New(`an SMB share needs a user, such as anna, CORP\anna or anna@corp.example`)
	case !isPlainText(l.User), strings.ContainsAny(domain+user, `\/`), strings.HasPrefix(l.User, `\`):
		return errors.New(`the user of the SMB share is not valid: write it as anna, CORP\anna or anna@corp.example`)
	case len(l.User) > maxUser:
		return fmt.Errorf("the user of the SMB share is longer than %d bytes", maxUser)
	case l.Password == "":
		return errors.New("an SMB share needs a password: guest access is not supported")
	case !isPlainText(l.Password):
		return errors.New("the password of the SMB share contains a line break or another control character, or is not UTF-8")
	case len(l.Password) > maxPassword:
		return fmt.Errorf("the password of the SMB share is longer than the %d bytes that Linux supports: choose a shorter one", maxPassword)
	case securityOption.MatchString(l.User), securityOption.MatchString(l.Password):
		return errors.New("the login has a comma before a word that Linux reads as an SELinux or Smack option: choose one without that comma")
	}
	return nil
}

// splitUser separates CORP\anna. The server itself resolves anna@corp.example, and .\anna is its local account.
func (l Login) splitUser() (domain, user string) {
	domain, user, found := strings.Cut(l.User, `\`)
	if !found {
		return "", l.User
	}
	if domain == "." {
		return "", user
	}
	return domain, user
}

// String returns only the user, so that a formatted Login does not reveal the password.
func (l Login) String() string { return l.User }

// options returns the login as mount options.
//
// smb3_fs_context_parse_monolithic in Linux's fs/smb/client/fs_context.c splits the options at commas, reads a doubled
// comma in any value as one comma, and splits each option at its first equals sign. No other character is special.
func (l Login) options() string {
	escape := strings.NewReplacer(",", ",,").Replace
	domain, user := l.splitUser()
	options := "username=" + escape(user)
	if domain != "" {
		options += ",domain=" + escape(domain)
	}
	return options + ",password=" + escape(l.Password)
}
