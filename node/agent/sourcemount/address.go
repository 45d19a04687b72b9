package sourcemount

import (
	"cmp"
	"net"
	"net/url"
	"path"
	"regexp"
	"strings"

	pb "quorate/cluster/clusterpb"
	"quorate/host/mounts/nfsshare"
	"quorate/host/mounts/smbshare"
	"quorate/host/mounts/sshdir"
	"quorate/internal/catalog"
	"quorate/internal/input/edited"
)

const sshScheme = "ssh://"

// fingerprint finds the hash in a line of `ssh-keygen -l`: 32 bytes in base64 without padding.
var fingerprint = regexp.MustCompile(`(?:^|(?i:SHA256:))([A-Za-z0-9+/]{43})(?:$|[\s=.])`)

// Normalize checks what a user has typed, and rewrites it as it is stored. It returns the name of the server or of the directory.
func Normalize(a *pb.EstateAccess) (name string, err error) {
	name, err = normalize(a)
	// The address is read again at each change of the source. A separator protects a name that ends with a space or a quote.
	if err == nil && withoutQuotes(a.Address) != a.Address {
		separator := "/"
		if strings.HasPrefix(a.Address, `\`) {
			separator = `\`
		}
		a.Address += separator
	}
	return name, err
}

func withoutQuotes(typed string) string { return strings.Trim(strings.TrimSpace(typed), `"`) }

func normalize(a *pb.EstateAccess) (name string, err error) {
	a.User = strings.TrimSpace(a.User)
	typed := withoutQuotes(a.Address)
	if strings.HasPrefix(typed, "//") { // as mount.cifs writes a share
		typed = strings.ReplaceAll(typed, "/", `\`)
	}
	lower := strings.ToLower(typed)
	isExport := strings.HasPrefix(lower, "nfs://")
	switch {
	case strings.HasPrefix(lower, sshScheme):
		return normalizeSSH(a, typed)
	case !smbshare.Is(typed) && !isExport && !path.IsAbs(typed):
		return "", catalog.SourceAddressUnknown.Err(typed[strings.LastIndex(typed, "@")+1:]) // a password would come before an @
	case a.Key+a.Fingerprint != "":
		return "", catalog.SourceKeyNeedsSSH.Err()
	case smbshare.Is(typed):
		return normalizeSMB(a, typed)
	case a.User+a.Password != "":
		return "", catalog.SourceHasNoLogin.Err()
	case isExport:
		s, err := nfsshare.Parse(typed)
		a.Address = s.String()
		return s.Host, err
	}
	a.Address = path.Clean(typed)
	return path.Base(a.Address), nil
}

func normalizeSMB(a *pb.EstateAccess, typed string) (name string, err error) {
	s, err := smbshare.Parse(typed)
	if err != nil {
		return "", err
	}
	if a.User == "" {
		return "", catalog.ShareNeedsLogin.Err()
	}
	a.Address = s.String()
	return s.Host, smbshare.Login{User: a.User, Password: a.Password}.Check()
}

func normalizeSSH(a *pb.EstateAccess, typed string) (name string, err error) {
	u, err := url.Parse(typed)
	if err != nil {
		return "", catalog.SourceAddressUnknown.Err(typed[strings.LastIndex(typed, "@")+1:])
	}
	if _, hasPassword := u.User.Password(); hasPassword {
		return "", catalog.SourceAddressHasPassword.Err()
	}
	if err := sshdir.CheckURL(typed); err != nil {
		return "", err
	}
	if a.User = cmp.Or(u.User.Username(), a.User); a.User == "" || a.Password+a.Key == "" {
		return "", catalog.SourceNeedsSSHLogin.Err()
	}
	if a.Fingerprint != "" {
		found := fingerprint.FindStringSubmatch(strings.TrimSpace(a.Fingerprint))
		if found == nil {
			return "", catalog.SourceFingerprintInvalid.Err(a.Fingerprint)
		}
		a.Fingerprint = "SHA256:" + found[1]
	}
	a.Key = string(edited.Text([]byte(a.Key)))
	host := strings.TrimSuffix(net.JoinHostPort(strings.ToLower(u.Hostname()), u.Port()), ":")
	a.Address = (&url.URL{Scheme: "ssh", Host: host, Path: path.Clean(u.Path)}).String()
	return u.Hostname(), nil
}
