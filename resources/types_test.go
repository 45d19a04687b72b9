package resources

import (
	"slices"
	"strings"
	"testing"
)

// TestSettingsAreChecked checks that each invalid setting is reported with a remedy.
func TestSettingsAreChecked(t *testing.T) {
	for _, c := range []struct{ typ, settings, want string }{
		{TypeAddress, "ip=192.168.100.50", ""},
		{TypeAddress, "ip=2001:db8::50", ""},
		{TypeAddress, "", "ip= is missing"},
		{TypeAddress, "ip=192.168.100", "write it as 192.168.100.50"},
		{TypeAddress, "ip=127.0.0.1", "is not a valid address"},
		{TypeAddress, "ip=2001:DB8::50", `write the address "2001:DB8::50" as "2001:db8::50"`},
		{TypeAddress, "ip=192.168.100.50 mask=24", `no setting "mask"; it has ip`},
		{TypeService, "start=/usr/sbin/nginx", ""},
		{TypeService, "start=x stop=y check=z", ""},
		{TypeService, "stop=y", "unit= or start= is missing"},
		{TypeService, "unit=nginx.service check=x", ""},
		{TypeService, `unit=pg@main\x2d1.service`, ""},
		{TypeService, "unit=nginx", "write its full name, as in nginx.service"},
		{TypeService, "unit=../nginx.service", "is not the name of a systemd service"},
		{TypeService, "unit=pg@.service", "name one of its instances, as in pg@main.service"},
		{TypeService, "unit=clusterd.service", "part of the cluster software"},
		{TypeService, "unit=nginx.service start=x", "leave out start= and stop="},
		{TypeService, "start=systemctl", "would not end with the node's lease"},
		{TypeOCF, "agent=heartbeat:IPaddr2", "outlast its processes"},
		{TypeDisk, "volume=Volume1 size=20GiB mount=/srv/db", ""},
		{TypeName, "host=shop.example.com server=192.168.100.1 key=cluster:c2VjcmV0", ""},
		{TypeName, "host=shop.example.com", ""},
		{TypeName, "host=shop.example.com zone=example.com", "name it with server="},
		{TypeName, "host=shop server=192.168.100.1", "is not a full name"},
		{TypeShare, "path=/srv/pub clients=192.168.100.0/24,2001:db8::/64,*.example.com,@hosts options=ro,anonuid=33,sec=krb5:sys", ""},
		{TypeShare, "path=/srv/pub clients=*", ""},
		{TypeShare, "path=/srv/pub", "clients= is missing"},
		{TypeShare, "path=/srv/pub clients=*,*", "contains * twice"},
		{TypeShare, "path=/srv/pub clients=-u", "which is not a valid client"},
		{TypeShare, "path=/srv/pub clients=a:/etc", "which is not a valid client"},
		{TypeShare, "path=/srv/pub clients=* options=rw(ro)", "are not valid options of exports(5)"},
		{TypeShare, "path=/srv/pub clients=* options=rw,fsid=0", "the cluster sets the same one"},
		{TypeShare, "path=srv clients=*", "path=srv is not a valid directory"},
		{TypeDisk, "volume=Volume1 size=20 mount=/srv/../etc", "is not a valid size"},
		{TypeOCF, "agent=ocf:heartbeat:apache configfile=/etc/x", ""},
		{TypeOCF, "agent=apache", "PROVIDER:NAME"},
		{TypeOCF, "agent=heartbeat:../x", "PROVIDER:NAME"},
		{TypeOCF, "agent=heartbeat:apache a-b=c", `"a-b" is not a valid name of a setting`},
		{TypeService, "start=" + strings.Repeat("x", maxSetting+1), "is longer than"},
		{"disco", "", "there is no resource type \"disco\"; available: "},
	} {
		set := map[string]string{}
		for kv := range strings.FieldsSeq(c.settings) {
			k, v, _ := strings.Cut(kv, "=")
			set[k] = v
		}
		typ, err := TypeNamed(c.typ)
		if err == nil {
			err = typ.CheckSettings(set)
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s %s: %v, want %q", c.typ, c.settings, err, c.want)
		}
	}
	if !slices.IsSortedFunc(Types, func(a, b Type) int { return strings.Compare(a.Name, b.Name) }) {
		t.Error("the types are not in the order of their names")
	}
}

// TestSettingsAsPeopleTypeThem checks that settings are normalized for the database.
func TestSettingsAsPeopleTypeThem(t *testing.T) {
	for _, c := range []struct{ typ, setting, value, want string }{
		{TypeDisk, "size", "20GiB", "20GiB"},
		{TypeDisk, "size", "20 gib", "20GiB"},
		{TypeDisk, "size", "20480 M", "20GiB"},
		{TypeDisk, "size", "1,5 ГиБ", "1536MiB"},
		{TypeDisk, "size", "20GB", "19074MiB"}, // rounded up to whole MiB
		{TypeDisk, "size", "2048G", "2TiB"},
		{TypeDisk, "size", "2048MiB", "2048MiB"}, // a value that was already valid is unchanged
		{TypeDisk, "format", "XFS", "xfs"},
		{TypeAddress, "ip", "2001:DB8::50", "2001:db8::50"},
		{TypeAddress, "ip", "::ffff:192.168.100.50", "192.168.100.50"},
		{TypeOCF, "size", "20 gib", "20 gib"}, // agent parameters are not normalized
	} {
		typ, err := TypeNamed(c.typ)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := typ.ReadSettings(map[string]string{c.setting: c.value}); err != nil || got[c.setting] != c.want {
			t.Errorf("%s %s=%s is read as %v, %v, want %s", c.typ, c.setting, c.value, got, err, c.want)
		}
	}
	disk, _ := TypeNamed(TypeDisk)
	for value, want := range map[string]string{
		"1,500GB": "1.5GB or 1500GB", "20": "20GiB", "large": "not a size", "16777217TiB": "not a possible size",
	} {
		if _, err := disk.ReadSettings(map[string]string{"size": value}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("size=%s: %v, want %q", value, err, want)
		}
	}
}

// TestValueOfFindsSettingByUse checks that ValueOf finds a setting by its use, whatever its name.
func TestValueOfFindsSettingByUse(t *testing.T) {
	set := map[string]string{"ip": "192.168.100.50", "mount": "/srv/db", "path": "/srv/pub"}
	for typ, want := range map[string]string{TypeAddress: "192.168.100.50", TypeDisk: "", "disco": ""} {
		if got := ValueOf(typ, set, UseAddress); got != want {
			t.Errorf("the address of a resource of type %s is %q, want %q", typ, got, want)
		}
	}
	for _, typ := range Types {
		used := map[Use]string{}
		for _, s := range typ.Settings {
			if other := used[s.Use]; s.Use != NoUse && other != "" {
				t.Errorf("type %s: the settings %s and %s have the same Use", typ.Name, other, s.Name)
			}
			used[s.Use] = s.Name
		}
		if typ.Places && used[UseMount]+used[UsePath] == "" {
			t.Errorf("type %s has Places, but no setting with UseMount or UsePath", typ.Name)
		}
		if typ.Needs != "" {
			if _, err := TypeNamed(typ.Needs); err != nil {
				t.Errorf("%s needs another: %v", typ.Name, err)
			}
		}
	}
}

// TestHarmlessSettings checks that only root may set settings that are not declared harmless.
func TestHarmlessSettings(t *testing.T) {
	for _, c := range []struct {
		typ, settings string
		want          bool
	}{
		{TypeAddress, "ip", true},
		{TypeName, "host server zone key", true},
		{TypeName, "host other", false},
		{TypeService, "", false},
		{TypeService, "check", false},
		{TypeOCF, "agent", false},
		{"disco", "", false},
	} {
		set := map[string]string{}
		for name := range strings.FieldsSeq(c.settings) {
			set[name] = "x"
		}
		typ, _ := TypeNamed(c.typ)
		if typ.Harmless(set) != c.want {
			t.Errorf("%s of type %s are harmless: %v", c.settings, c.typ, !c.want)
		}
	}
}
