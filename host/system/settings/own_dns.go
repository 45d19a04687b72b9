package settings

import "strings"

// SetOwnDNS replaces the server's own part of a plain resolv.conf. The cluster's settings stay in force, and the server returns to
// these values when they are removed.
func (v Server) SetOwnDNS(servers, domains []string) error {
	own := resolvConfOverlay(Settings{DNSServers: servers, SearchDomains: domains}).lines
	c, err := planChange(v.path(resolvConf), func(current file) file {
		block := blockPattern.FindString(current.text)
		var text strings.Builder
		text.WriteString(block)
		for _, line := range own {
			if keyword, _, _ := strings.Cut(line, " "); strings.Contains(block, "\n"+keyword+" ") {
				text.WriteString(disabledPrefix)
			}
			text.WriteString(line + "\n")
		}
		return file{exists: true, mode: 0o644, text: text.String()}
	})
	if err != nil {
		return err
	}
	return c.commit()
}
