package vms

import (
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"

	"quorate/cluster/api/apipb"
	"quorate/ui/cli/kit"
)

// certificateRows returns the table rows for a VM's Secure Boot certificates, which may be nil.
func certificateRows(c *apipb.SecureBootCertificates) []table.Row {
	if c.GetFault() != "" {
		return []table.Row{kit.Row("Secure Boot db", "not known: "+c.Fault)}
	} else if c == nil {
		return nil
	}
	rows := []table.Row{kit.Row("Secure Boot db", strings.Join(c.Db, ", ")), kit.Row("Secure Boot KEK", strings.Join(c.Kek, ", "))}
	if len(c.Missing) > 0 {
		rows = append(rows, kit.Row("Secure Boot lacks", strings.Join(c.Missing, ", ")+"; see \"Secure Boot certificates\" in windows.md"))
	}
	return rows
}
