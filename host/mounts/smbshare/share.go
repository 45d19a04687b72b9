// Package smbshare mounts the SMB share of a backup target that is given as smb://SERVER/SHARE or \\SERVER\SHARE.
//
// clusterd calls it before it uses protection/store, and unmounts with host/mounts/nfsshare.Unmount. It needs SMB 3 or
// later and no helper programs. The password goes only to the kernel, which does not show it in the mount table.
//
// Caveats: the login is NTLMv2, not Kerberos, and DFS referrals are not followed. The kernel runs one SMB mount call
// at a time, so a server that hangs during a mount delays the mounts of other servers.
package smbshare

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Share is a directory on an SMB server. Path is below the share, with forward slashes, or empty.
type Share struct{ Host, Port, Name, Path string }

const (
	// defaultPort is the port of SMB over TCP (MS-SMB2, 2.1).
	defaultPort = "445"
	// maxAddress limits the bytes of a share's name and path.
	maxAddress = 1024
	syntax     = `write it as \\SERVER\SHARE\PATH or smb://SERVER/SHARE/PATH`
)

var (
	scheme   = regexp.MustCompile(`^(?i:smb|cifs)://`)
	hostName = regexp.MustCompile(`^[\pL\pN_][\pL\pN_.-]{0,252}$`)
)

// unquote removes surrounding spaces, and the quotes that Explorer's "Copy as path" or a shell user adds.
func unquote(text string) string {
	text = strings.TrimSpace(text)
	if len(text) >= 2 && text[0] == text[len(text)-1] && strings.Contains(`"'`, text[:1]) {
		return strings.TrimSpace(text[1 : len(text)-1])
	}
	return text
}

// Is reports whether a text is meant as an SMB share: smb://…, cifs://… or \\server\….
func Is(text string) bool {
	text = strings.TrimLeft(unquote(text), `"'`)
	return scheme.MatchString(text) || strings.HasPrefix(text, `\\`)
}

// Parse reads smb://SERVER[:PORT]/SHARE[/PATH] and \\SERVER\SHARE[\PATH]. Only the URL has percent escapes.
// Errors never repeat the text, because it may contain a password.
func Parse(text string) (Share, error) {
	s, err := parse(unquote(text))
	if err != nil {
		return Share{}, fmt.Errorf("the address of the SMB share is not valid: %w", err)
	}
	return s, nil
}

func parse(text string) (Share, error) {
	prefix := scheme.FindString(text)
	if prefix == "" && !strings.HasPrefix(text, `\\`) {
		return Share{}, errors.New(syntax)
	}
	rest := text[len(prefix):]
	parts := strings.FieldsFunc(rest, func(r rune) bool { return r == '/' || r == '\\' })
	if len(parts) > 0 && hasLogin(parts[0], rest) {
		return Share{}, errors.New("it contains a user or a password: give those separately, and " + syntax)
	}
	if len(parts) < 2 {
		return Share{}, errors.New("it needs a server and a share: " + syntax)
	}
	host, port, err := parseServer(parts[0])
	if err != nil {
		return Share{}, err
	}
	names := parts[1:]
	if prefix != "" {
		for i := range names {
			if names[i], err = url.PathUnescape(names[i]); err != nil {
				return Share{}, errors.New("write a percent sign as %25 in a URL")
			}
		}
	}
	if slices.ContainsFunc(names, isInvalidName) {
		return Share{}, errors.New(`a name cannot be . or .., or contain control characters or any of \ / : * ? " < > |`)
	}
	s := Share{Host: host, Port: port, Name: names[0], Path: strings.Join(names[1:], "/")}
	if len(s.Name)+len(s.Path) > maxAddress {
		return Share{}, fmt.Errorf("it is longer than %d bytes", maxAddress)
	}
	return s, nil
}

// hasLogin reports whether an address starts with USER@ or USER:PASSWORD@. The user and the password may contain
// separators, so a colon anywhere before an at sign is taken as the start of a password. String escapes at signs.
func hasLogin(server, address string) bool {
	at := strings.LastIndex(address, "@")
	if at < 0 {
		return false
	}
	return strings.Contains(server, "@") || !strings.HasPrefix(server, "[") && strings.Contains(address[:at], ":")
}

func parseServer(text string) (host, port string, err error) {
	host, port, err = net.SplitHostPort(text)
	if err != nil {
		host, port, err = net.SplitHostPort(text + ":")
	}
	if err != nil {
		return "", "", errors.New("the server is not a host name or an IP address; put an IPv6 address in brackets")
	}
	number, err := strconv.ParseUint(cmp.Or(port, defaultPort), 10, 16)
	if err != nil || number == 0 {
		return "", "", errors.New("the port is not a number from 1 to 65535")
	}
	port = strconv.FormatUint(number, 10)
	if ip, err := netip.ParseAddr(host); err == nil && ip.Zone() == "" {
		return ip.String(), port, nil
	}
	host = strings.ToLower(host)
	if !hostName.MatchString(host) {
		return "", "", errors.New("the server is not a host name or an IP address: " + syntax)
	}
	return host, port, nil
}

// isInvalidName reports whether Windows forbids a name for a share or a directory (MS-FSCC, 2.1.5).
func isInvalidName(name string) bool {
	return name == "." || name == ".." || !isPlainText(name) || strings.ContainsAny(name, `\/:*?"<>|`)
}

func isPlainText(text string) bool {
	return utf8.ValidString(text) && !strings.ContainsFunc(text, unicode.IsControl)
}

// String returns the canonical URL, which Parse reads. It escapes only what Parse needs, so that names stay readable.
func (s Share) String() string {
	server := strings.TrimSuffix(net.JoinHostPort(s.Host, cmp.Or(s.Port, defaultPort)), ":"+defaultPort)
	path := strings.NewReplacer("%", "%25", "@", "%40").Replace(s.fullPath())
	trimmed := strings.TrimRightFunc(path, unicode.IsSpace)
	return "smb://" + server + "/" + trimmed + url.PathEscape(path[len(trimmed):])
}

// fullPath returns the share's name and the path below it.
func (s Share) fullPath() string {
	return strings.TrimSuffix(s.Name+"/"+s.Path, "/")
}
