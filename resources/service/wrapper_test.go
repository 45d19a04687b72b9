package service

import (
	"strings"
	"testing"
)

// TestWrapperUnitsAreRefused checks that a wrapper is rejected with the unit to use instead. The properties
// are those that systemd reports for Debian's units.
func TestWrapperUnitsAreRefused(t *testing.T) {
	const idle = "ExecStart={ path=/bin/true ; argv[]=/bin/true ; ignore_errors=no ; start_time=[n/a] }"
	remains := []string{"Type=oneshot", "RemainAfterExit=yes"}
	unit := func(more ...string) []string { return append(append([]string{}, remains...), more...) }
	h := newHost(t)
	s := newSystemd(&h, t)
	ctx, cancel := within()
	defer cancel()
	s.install("redis@.service")
	for _, c := range []struct {
		name       string
		properties []string
		want       string // empty if a group may use the unit
	}{
		{
			"postgresql.service", unit(idle, "Wants=postgresql@15-main.service", "ConsistsOf=postgresql@15-main.service",
				"PropagatesReloadTo=postgresql@15-main.service"), "use unit=postgresql@15-main.service",
		},
		{"postfix.service", unit(idle, "Wants=postfix@-.service"), "use unit=postfix@-.service"},
		{
			"tor.service", unit(idle, "Wants=tor@default.service network-online.target", "ConsistsOf=tor@one.service tor@default.service"),
			"use unit= with one of tor@default.service, tor@one.service",
		},
		{"openvpn.service", unit(idle), "openvpn.service does not run a service itself"},
		{"redis.service", unit(idle), "name an instance of redis@.service, such as unit=redis@NAME.service"},
		{"app.service", unit(idle, "Wants=cron.service", "ConsistsOf=app-web.service"), "use unit=app-web.service"},
		{"simple.service", []string{"RemainAfterExit=yes", idle}, "does not run a service itself"},
		{
			"echo.service", unit("ExecStart={ path=/usr/bin/echo ; argv[]=/usr/bin/echo all ; }", "Requires=echo@1.service"),
			"use unit=echo@1.service",
		},

		{
			"rules.service", unit("ExecStart={ path=/usr/sbin/nft ; argv[]=/usr/sbin/nft -f /etc/nftables.conf ; }", "Wants=network-pre.target"), "",
		},
		{"two.service", unit(idle + "\nExecStart={ path=/usr/sbin/nft ; argv[]=/usr/sbin/nft ; }"), ""},
		{"cleans.service", unit(idle, "ExecStop={ path=/usr/bin/rm ; argv[]=/usr/bin/rm /run/x ; }"), ""},
		{
			"mariadb.service",
			[]string{"Type=notify", "RemainAfterExit=no", "ExecStart={ path=/usr/sbin/mariadbd ; }", "Wants=mariadb@x.service"},
			"",
		},
		{
			"postgresql@15-main.service", []string{
				"Type=forking", "RemainAfterExit=no", "UnitFileState=enabled-runtime", "ExecStart={ path=/usr/bin/pg_ctlcluster ; }",
			}, "",
		},
	} {
		s.install(c.name, c.properties...)
		if err := (Unit{Host: h, Name: c.name}).Validate(ctx); c.want == "" && err != nil ||
			c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v; want %q", c.name, err, c.want)
		}
	}
}

// TestEveryProgramOfAUnitIsValidated checks that every program of a unit is validated; systemd prints one line
// for each.
func TestEveryProgramOfAUnitIsValidated(t *testing.T) {
	h := newHost(t)
	s := newSystemd(&h, t)
	ctx, cancel := within()
	defer cancel()
	s.install("x.service", "Type=oneshot", "RemainAfterExit=yes", "ExecStart={ path=/usr/bin/docker ; argv[]=docker start db ; }\n"+
		"ExecStart={ path=/usr/bin/touch ; argv[]=touch /run/x ; }")
	if err := (Unit{Host: h, Name: "x.service"}).Validate(ctx); err == nil || !strings.Contains(err.Error(), "with /usr/bin/docker") {
		t.Errorf("Validate = %v, want an error that names docker", err)
	}
}
