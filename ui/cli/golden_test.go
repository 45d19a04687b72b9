package cli

import (
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// goldenCommands maps the name of a golden file to the command whose table and JSON output it holds.
var goldenCommands = map[string]string{
	"status":               "status",
	"version":              "version",
	"validate":             "validate --node s1 --node s2 --portal 192.168.0.1:3260",
	"create":               "create --name ws08r2-cl01 --ip 192.168.100.200 --node s1 --node s2",
	"node_list":            "node list",
	"node_show":            "node show s1",
	"node_show_down":       "node show s2",
	"node_self":            "node show",
	"node_enroll":          "node enroll",
	"node_add":             "node add --node s3",
	"node_set":             "node set s2 --site hall-b",
	"node_evict":           "node evict s2",
	"node_leave":           "node leave",
	"node_drain":           "node drain s1 --force save",
	"node_drain_check":     "node drain s1 --check",
	"node_drain_begin":     "node drain --local --for shutdown --no-wait",
	"node_drain_cancel":    "node drain s1 --cancel",
	"node_resume":          "node resume s1 --failback",
	"quarantine_clear":     "node quarantine clear s2",
	"fence_list":           "fence list",
	"fence_set":            "fence set s2 fence_ipmilan --option ip=10.0.0.12 --option password=a-secret --always",
	"fence_remove":         "fence remove s2",
	"fence_test":           "fence test",
	"fence_now":            "fence now s2",
	"rehearsal_list":       "rehearsal list",
	"rehearsal_show":       "rehearsal show 17",
	"rehearsal_end":        "rehearsal end 17 DC1",
	"rehearsal_remove":     "rehearsal remove 17",
	"task_list":            "task list",
	"task_show":            "task show #17",
	"task_cancel":          "task cancel 17",
	"notify_list":          "notify list",
	"notify_add":           "notify add chat --webhook https://chat.example.com/hooks/x1y2 --kind node-*",
	"notify_set":           "notify set chat --kind all --severity error",
	"notify_remove":        "notify remove chat",
	"notify_test":          "notify test chat",
	"disarm":               "disarm --for 30m --why switch",
	"arm":                  "arm",
	"cluster_shutdown":     "cluster shutdown --why battery",
	"cluster_shutdown_off": "cluster shutdown --cancel",
	"plan_shutdown":        "plan --shutdown",
	"vm_restart":           "vm restart vWS08-SQL01",
	"vm_reset":             "vm reset vWS08-SQL01",
	"vm_pause":             "vm pause vWS08-SQL01 --no-wait",
	"vm_resume":            "vm resume vWS08-SQL01",
	"san_discover":         "san discover 192.168.0.1:3260",
	"san_login":            "san login 192.168.0.1:3260",
	"san_list":             "san list",
	"record_search":        "record search --object web",
	"record_export":        "record export",
	"record_show":          "record show",
	"record_set":           "record set --keep 800d --size 1GiB",
	"record_syslog_set":    "record syslog set logs --fingerprint AB:CD",
	"record_syslog_test":   "record syslog test",
	"record_syslog_remove": "record syslog remove",
	"quorum_show":          "quorum show",
	"quorum_set":           "quorum set node-majority",
	"disk_list":            "disk list",
	"disk_remove":          "disk remove naa.6001",
	"san_logout":           "san logout 192.168.0.1:3260",
	"csv_drain":            "csv drain Volume1 --to Volume2",
	"csv_drain_check":      "csv drain Volume1 --to Volume2 --check",
	"vm_disk_move":         "vm disk move web disk1.raw --to Volume2",
	"peer_set_volume":      "replica peer set site-b --volume Volume2",
	"checkpoint_rename":    "checkpoint rename web checkpoint-1 tested",
	"explain_needs":        "explain needs volume Volume1",
	"disk_add":             "disk add",
	"cluster_show":         "cluster show",
	"cluster_upgrade":      "cluster upgrade",
	"trust_show":           "trust show",
	"trust_rotate":         "trust rotate",
	"config_list":          "config list",
	"config_revoke":        "config revoke anna",
	"user_add":             "user add anna --role operator",
	"user_set":             "user set web-team --role admin --tag web --disable",
	"user_remove":          "user remove web-team",
	"user_sessions":        "user sessions anna",
	"user_sign_out":        "user sign-out --user anna --all",
	"user_policy":          "user policy --second-factor admin --idle-timeout 15m",
	"directory_list":       "directory list",
	"directory_grant":      "directory grant corp Helpdesk --role operator --tag web",
	"directory_lookup":     "directory lookup corp anna",
	"user_list":            "user list",
	"user_revoke":          "user revoke anna",
	"cluster_set":          "cluster set --ip 192.168.100.200",
	"cluster_sensitivity":  "cluster set --sensitivity fast",
	"cluster_cpu":          "cluster cpu show",
	"cluster_cpu_set":      "cluster cpu set auto",
	"cluster_rename":       "cluster rename ws25-cl01",
	"cluster_destroy":      "cluster destroy --cluster-name ws08r2-cl01",
	"cluster_restore":      "cluster restore testdata/monday.load --node s1 --force",
	"network_list":         "network list",
	"network_set":          "network set 192.168.100.0/24 --metric 500",
	"vnet_add":             "vnet add External --bridge br0 --bridge s2=ext0",
	"vnet_add_vlan":        "vnet add Backup --bridge br1 --vlan 42 --trunk 40,10..30",
	"vnet_set":             "vnet set External --bridge s2=ext0",
	"vnet_list":            "vnet list",
	"vnet_show":            "vnet show external",
	"vnet_remove":          "vnet remove Backup",
	"csv_enable":           "csv enable",
	"csv_add":              "csv add",
	"csv_list":             "csv list",
	"csv_show":             "csv show Volume1",
	"csv_check":            "csv check Volume1 --repair",
	"csv_move":             "csv move Volume1 --to s2",
	"csv_grow":             "csv grow Volume1",
	"csv_contents":         "csv show Volume1 --contents",
	"csv_by_node":          "csv show --by-node",
	"csv_maintenance":      "csv maintenance on Volume1 --stop",
	"csv_maintenance_save": "csv maintenance on Volume1 --save",
	"quick_migrate":        "quick-migrate vWS08-SQL01 --to s2",
	"csv_maintenance_off":  "csv maintenance off Volume1",
	"csv_remove":           "csv remove Volume1",
	"csv_set":              "csv set Volume1 --warn 80,90",
	"csv_unmap":            "csv unmap on Volume1 --rate 1GiB/s",
	"media_add":            "media add testdata/monday.load --name monday.iso --volume Volume1",
	"media_list":           "media list",
	"media_remove":         "media remove server.qcow2",
	"vm_import":            "vm import web1.ova --network lan",
	"vm_import_several":    "vm import shop.ova --clock utc",
	"vm_import_midway":     "vm import full.ova",
	"vm_import_check":      "vm import sql.vmx --check",
	"vm_create":            "vm create vWS08-SQL01 --disk-size 40GiB",
	"vm_add":               "vm add vWS08-SQL01",
	"vm_remove":            "vm remove vWS08-SQL01",
	"vm_delete":            "vm delete vWS08-SQL01 --yes",
	"vm_clone":             "vm clone vWS08-SQL01 web3",
	"vm_template":          "vm template vWS08-SQL01",
	"vm_template_undo":     "vm template vWS08-SQL01 --undo",
	"vm_send_keys":         "vm send-keys vWS08-SQL01 ctrl-alt-delete",
	"vm_start":             "vm start vWS08-SQL01",
	"vm_stop":              "vm stop vWS08-SQL01",
	"vm_save":              "vm save vWS08-SQL01",
	"vm_discard_state":     "vm discard-state vWS08-SQL01 --yes",
	"vm_insert":            "vm insert vWS08-SQL01 /ClusterStorage/Volume1/drivers.iso",
	"vm_eject":             "vm eject files1",
	"vm_set":               "vm set vWS08-SQL01 --memory 4GiB --description new",
	"vm_set_name":          "vm set vWS08-SQL01 --name vWS08-SQL02 --cpus 4",
	"vm_disk_list":         "vm disk list vWS08-SQL01",
	"vm_disk_add":          "vm disk add vWS08-SQL01 --size 20GiB",
	"vm_disk_remove":       "vm disk remove vWS08-SQL01 disk1.raw --delete",
	"vm_nic_list":          "vm nic list vWS08-SQL01",
	"vm_nic_add":           "vm nic add files1 --network External",
	"vm_move":              "vm move vWS08-SQL01 --to s2",
	"vm_show_saved":        "vm show files1",
	"vm_show":              "vm show vWS08-SQL01",
	"vm_show_new":          "vm show web2",
	"vm_log":               "vm show vWS08-SQL01 --log",
	"vm_list":              "vm list",
	"vm_storage":           "vm move-storage vWS08-SQL01 --to Volume2 --bandwidth 100MiB",
	"vm_storage_fails":     "vm move-storage vWS08-SQL01 --to Volume3",
	"vm_storage_cancel":    "vm move-storage vWS08-SQL01 --cancel",
	"live_migrate":         "live-migrate vWS08-SQL01 --to s2",
	"live_migrate_check":   "live-migrate vWS08-SQL01 --best --check",
	"live_migrate_all":     "live-migrate --from s1 --all",
	"migration_list":       "migration list",
	"migration_show":       "migration show web2",
	"migration_cancel":     "migration cancel web2",
	"migration_set":        "migration set --out 4 --bandwidth 100MiB --max-pause 200ms",
	"group_list":           "group list",
	"group_show":           "group show vWS08-SQL01",
	"group_set": "group set vWS08-SQL01 --priority high --preferred s1,s2 --possible any --failovers 3 --failover-period 1h " +
		"--failback 22-6",
	"rule_set":             "rule set controllers --apart --strict dc1 dc2",
	"rule_list":            "rule list",
	"health_acknowledge":   "health acknowledge 3f2a91c4 --for 7d --why ordered",
	"health_unacknowledge": "health unacknowledge 3f2a91c4",
	"quota_list":           "quota list",
	"rule_remove":          "rule remove shop",
	"explain_vm":           "explain vm vWS08-SQL01",
	"explain_vm_at":        "explain vm vWS08-SQL01 --at 2h",
	"load_vm":              "load vm vWS08-SQL01",
	"load_volume":          "load volume Volume1 --step 1m",
	"explain_node":         "explain node s1",
	"explain_group":        "explain group vWS08-SQL01",
	"explain_volume":       "explain volume Volume1",
	"explain_event":        "explain event latest",
	"plan":                 "plan --kill s1",
	"plan_quorum":          "plan --kill s1 --kill s2",
	"placement_show":       "placement show",
	"placement_set":        "placement set --memory 90% --processors 400% --reserve 1 --refuse-starts",
	"balance_show":         "balance show",
	"balance_run":          "balance run",
	"balance_run_apply":    "balance run --apply",
	"balance_set":          "balance set --level medium --hours 22-6 --after 10m",
	"balance_test":         "balance test testdata/monday.load --level high",
	"node_class":           "node set s3 --class big,ssd",
	"update_run":           "update run reboot --node s1,s2 --restarts --limit 1h",
	"update_run_begin":     "update run reboot --no-wait",
	"update_show":          "update show",
	"update_cancel":        "update cancel",
	"events":               "events",
	"failover_list":        "failover list",
	"failover_show":        "failover show 7",
	"failover_show_begun":  "failover show 8",
	"quorum_force":         "quorum force --cluster-name ws08r2-cl01",
}

func TestOutputMatchesGolden(t *testing.T) {
	for name, line := range goldenCommands {
		t.Run(name, func(t *testing.T) {
			f := newFake(t)
			golden(t, name, show(t, f, line)+"\n"+show(t, f, line+" -o json"))
		})
	}
}

func TestOutputWithoutQuorumMatchesGolden(t *testing.T) {
	f := newFake(t)
	f.stale = true
	golden(t, "stale", show(t, f, "status")+"\n"+show(t, f, "status -o json")+"\n"+show(t, f, "quorum show"))
}

func TestHelpMatchesGolden(t *testing.T) {
	f := newFake(t)
	for _, name := range []string{
		"", "create", "vm", "vm create", "vm import", "media", "media add", "media list", "media remove", "vm delete", "vm screenshot",
		"vm send-keys", "vm clone", "vm template", "vm save", "vm discard-state", "vm move", "vm move-storage", "vm insert", "vm eject",
		"vm set", "vm disk", "vm disk add", "vm disk grow", "vm disk set", "vm disk remove", "vm nic", "vm nic add", "vm nic set",
		"quick-migrate", "quorum set", "node drain", "node resume", "node quarantine", "node quarantine clear", "fence", "fence set",
		"fence test", "fence now", "notify", "notify add", "notify test", "disarm", "arm", "group", "group set", "rule", "rule set",
		"explain", "explain vm", "explain node", "plan", "placement", "placement set", "balance", "balance show", "balance run", "balance set",
		"balance test", "node set", "update", "update run", "update show", "update cancel", "failover", "failover list", "failover show",
		"cluster", "cluster cpu", "cluster cpu set", "cluster backup", "cluster restore", "cluster rename", "cluster destroy",
		"vnet", "vnet add", "vnet set", "csv", "csv add", "csv show", "csv maintenance", "csv remove", "csv grow", "csv set",
		"events", "log collect", "explain event", "explain group", "explain volume", "user", "user add", "user set", "login",
		"directory add", "directory grant",
	} {
		golden(t, strings.TrimSpace("help "+name), show(t, f, name+" --help"))
	}
}

// show runs a command and returns its output and exit status as text.
func show(t *testing.T, f *fake, line string) string {
	t.Helper()
	r := f.run(t, strings.Fields(line)...)
	if strings.HasSuffix(line, "json") {
		isJSON(t, r.out)
	}
	text := fmt.Sprintf("$ clusterctl %s\n%s", line, r.out)
	if r.err != "" {
		text += "stderr:\n" + r.err
	}
	if r.status != 0 {
		text += fmt.Sprintf("exit status %d\n", r.status)
	}
	return text
}

// isJSON checks that text consists of one or more JSON values and has no null in place of an array.
func isJSON(t *testing.T, text string) {
	t.Helper()
	d := json.NewDecoder(strings.NewReader(text))
	for n := 0; ; n++ {
		var v any
		if err := d.Decode(&v); err == io.EOF && n > 0 {
			break
		} else if err != nil {
			t.Fatalf("not JSON: %v\n%s", err, text)
		}
	}
	if strings.Contains(text, ": null") && !strings.Contains(text, `"group": null`) {
		t.Errorf("the JSON output contains null:\n%s", text)
	}
}

func golden(t *testing.T, name, got string) {
	t.Helper()
	path := filepath.Join("testdata", strings.ReplaceAll(name, " ", "_")+".golden")
	if *update {
		if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(string(want), got); diff != "" {
		t.Errorf("%s differs (-want +got); if it is meant, run the test with -update:\n%s", path, diff)
	}
}
