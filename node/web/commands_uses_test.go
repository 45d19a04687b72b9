package web

import (
	"encoding/pem"
	"net/url"
	"slices"
	"strings"

	"quorate/cluster/api/apipb"
	"quorate/protection/backupkey"
)

// moreForms has a use of each form that no table of expected requests has, and uses that make further fields count. Each is the
// query of the wizard's URL after "do=", and what the user must fill in.
var moreForms = [][2]string{
	{"vm-virtio&name=vWS08-SQL01", "nics=yes&wait=5m"},
	{"vm-virtio-restart&name=vWS08-SQL01", ""},
	{"vm-virtio-cancel&name=vWS08-SQL01", ""},
	{"restore&name=vWS08-DC01&point=p3&target=nas", ""},
	{"restore&name=vWS08-DC01&point=p1&target=nas", ""},
	{"restore&name=vWS08-WEB01&point=p1&target=nas", "start=yes"},
	{"quorum", ""},
	{"quorum", "mode=node-and-share-majority&share=/mnt/witness"},
	{"validate", ""},
	{"media-remove&path=/ClusterStorage/Volume1/Media/shop.ova", ""},
	{"upload-discard&id=u1&volume=Volume1", ""},
	{"drain&node=WS08R2-S1", ""},
	{"resume&node=s4", ""},
	{"node", "address=192.0.2.7&code=ABCD-EFGH-IJKL"},
	{"node-remove&node=s4", "confirm=s4"},
	{"node-reboot&node=s4", ""},
	{"node-off&node=s4", ""},
	{"node-on&node=s4", ""},
	{"node-log&node=s4", ""},
	{"fence-agent&node=s4", "password=hush"},
	{"network-plan", "management-nics=eno1&management-bond=lacp&management-subnet=10.1.0.0/24&management-gateway=10.1.0.1&" +
		"management-at-s1=10.1.0.5&management-at-s2=10.1.0.6&vms-nics=eno1&vms-bond=lacp&storage-nics=eno3&storage-subnet=10.2.0.0/24&" +
		"storage-at-s1=10.2.0.5&storage-at-s2=10.2.0.6&storage2-nics=eno4&storage2-subnet=10.3.0.0/24&storage2-at-s1=10.3.0.5&" +
		"storage2-at-s2=10.3.0.6&storage2-mtu=9000&migration-nics=eno5&migration-subnet=10.4.0.0/24&migration-at-s1=10.4.0.5&" +
		"migration-at-s2=10.4.0.6&migration-mtu=9000&server=s1 eno3%3Deno6"},
	{"network-plan-remove", ""},
	{"network-detect", ""},
	{"quorum-force", "confirm=WS08R2-CL01"},
	{"trust-rotate", ""},
	{"cluster-destroy", "confirm=WS08R2-CL01"},
	{"settings-backup", ""},
	{"settings-restore", ""},
	{"support-archive", ""},
	{"server-settings", "time-server=ntp.example"},
	{"certificate-set", ""},
	{"certificate-request", "names=a.example, b.example"},
	{"certificate-order", "names=a.example&directory=https://ca.example/dir"},
	{"certificate-remove", ""},
	{"ups", "address=rack@192.0.2.9"},
	{"ups-remove", ""},
	{"source-add", `address=\\hv1\VMs&user=CORP\anna&password=hush&key=hush`},
	{"source-set&source=hv1", "password=hush&key=hush"},
	{"source-remove&source=hv1", ""},
	{"source-read&source=hv1", ""},
	{"source-networks&source=hv1", ""},
	{"source-vm&source=hv1&vm=crm.ova", ""},
	{"estate-rehearse&source=hv1", ""},
	{"estate-import&source=hv1", ""},
	{"estate-resume", ""},
	{"estate-cancel", ""},
	{"update-refresh", ""},
	{"update-packages", ""},
	{"update-command", "command=echo it's"},
	{"image-install", ""},
	{"image-url", "url=https://files.example/quorate.update"},
	{"image-previous", ""},
	{"boot-disk-add&node=s4", ""},
	{"boot-disk-add&node=s4", "disk=/dev/sdc LUN1&erase=yes"},
	{"boot-disk-drop&node=s4", ""},
	{"update-resume", ""},
	{"trash-empty", ""},
	{"import", "files=shop.ova&rehearse=yes&overlay=1GiB"},
	{"rehearsal-end&id=17", ""},
	{"rehearsal-end&id=17&number=1", ""},
	{"rehearsal-remove&id=17", ""},
	{"peer-enroll", ""},
	{"peer-add", "line=a-line"},
	{"target-add", `directory=\\nas\backup&user=CORP\anna&password=hush`},
	{"target-login&target=nas", "user=anna"},
	{"target-protect&target=nas", "hold=40d&archive=s3://bucket&key=" + url.QueryEscape(sampleBackupKey)},
	{"target-protect&target=nas", "encrypt-to=age1other&saved-key=yes&key=" + url.QueryEscape(sampleBackupKey)},
	{"directory-ldap", "as=corp2&server=dc1&bind-user=quorate@corp.example&secret=hush"},
	{"directory-oidc&name=entra", "client-id=app&issuer=https://id.example"},
	{"directory-grant&name=corp", "group=VM Operators"},
	{"directory-lookup&name=corp", "user=anna"},
	{"directory-remove&name=corp", ""},
	{"access-file", "name=monitoring"},
	{"access-revoke", ""},
	{"resource&name=Files&type=service", "settings=unit=nginx.service"},
	{"volume", "confirm=Cluster Disk 3"},
	{"volume", ""},
	{"vm-disk-add&name=vWS08-WEB01", "file=data.raw"},
	{"notify-mail", "mail=a@example.com&server=mx"},
	{"quota", "tag=web team&memory=8GiB"},
	{"rule", "name=web&groups=vWS08-DC01&groups=Files"},
	{"replicate&replica=vWS08-SQL01", ""},
	{"resource&name=Files&type=address", "setting-ip=192.168.100.61"},
	{"resource&name=Files&type=disk", "setting-mount=/srv/shop"},
	{"resource&name=Files&type=share", "setting-path=/srv/shop&setting-clients=*"},
	{"user-add", "name=boris&role=reader"},
	{"user-roles&name=web-team", "role=reader"},
	{"user-password&name=rita", ""},
	{"user-disable&name=web-team", ""},
	{"user-enable&name=rita", ""},
	{"user-remove&name=rita", ""},
	{"user-second-factor&name=rita", ""},
	{"sign-in-policy", ""},
	{"directory-check", ""},
	{"syslog-set", "server=logs&fingerprint=none"},
	{"point-undo&name=vWS08-DC01&point=p3&target=nas", ""},
	{"backup-key", ""},
	{"drill", ""},
	{"drill-schedule", "every=28d"},
	{"token", "name=zabbix"},
	{"token-revoke&name=zabbix", ""},
	{"volume-local", "confirm=erase"},
	{"volume-mirror&name=Volume1", "confirm=erase"},
	{"grow", "portal=192.0.2.20&address=192.0.2.7&code=ABCD-EFGH-IJKL"},
	{"confirm&act=task-off&on=vWS08-DC01&to=9", ""}, // TestPagesShowTheirOwnCommands confirms every such button

	{"machine", "name=shop&network=Clients&address=192.0.2.10/24"},
	{"machine", "name=shop&start=&protect="},
	{"import", "files=shop.ova"},
	{"import", "files=shop.ova&mac=keep,new&vlan=20&uuid=new"},
	{"import", "files=shop.ova&start=yes&bandwidth=10MiB/s"},
	{"protect", "name=" + fakeTemplate},
	{"delete&name=vWS08-WEB01", "name=vWS08-WEB01&confirm=vWS08-WEB01"},
	{"move&name=vWS08-DC01", "name=vWS08-DC01"},
	{"vm-disk-move&name=vWS08-WEB01&disk=disk0.raw", ""},
	{"volume-drain&name=Volume1", ""},
	{"peer-volume&peer=site-b", ""},
	{"checkpoint&name=vWS08-DC01", ""},
	{"vm-checkpoint-rename&name=vWS08-SQL01", "new-name=tested"},
	{"vm-clone&name=it's+off", "new-name=shop&address=192.0.2.10/24"},
	{"vm-clone&name=" + fakeTemplate, "new-name=web09&count=2"},
	{"vm-template&name=" + fakeTemplate, ""},
	{"vm-remove&name=vWS08-WEB01", ""},
	{"vm-remove&name=saved", ""},
	{"vm-start&name=it's+off", ""},
	{"vm-start-anyway&name=vWS08-WEB01&on=:best", ""},
	{"vm-migrate&name=vWS08-DC01", ""},
	{"vm-keys&name=vWS08-DC01", ""},
	{"vm-revert&name=vWS08-SQL01", ""},
	{"vm-checkpoints-delete&name=vWS08-SQL01", "checkpoint=before the patch"},
	{"vms-start&vm=vWS08-WEB01&vm=saved", ""},
	{"vms-stop&vm=vWS08-DC01&vm=vWS08-SQL01", ""},
	{"vms-restart&vm=vWS08-DC01&vm=vWS08-WEB01", ""},
	{"vms-checkpoint&vm=vWS08-DC01&vm=vWS08-WEB01", "checkpoint=before the patch"},
	{"vms-delete&vm=vWS08-DC01&vm=vWS08-WEB01", "confirm=1"},
	{"vms-migrate&vm=vWS08-DC01&vm=vWS08-WEB01", ""},
	{"vms-backup&vm=vWS08-DC01&vm=vWS08-WEB01", ""},
	{"vms-tag&vm=vWS08-DC01&vm=Бухгалтерия-1С", "remove=finance"},
}

// statesOfForms has the state of the cluster for the forms that withEveryState does not suit.
var statesOfForms = map[string]func(*apipb.StatusResponse){"grow": asSingleServer, "volume-mirror": asSingleServer}

// asSingleServer leaves one node without a SAN, which has a volume on its own disks.
func asSingleServer(s *apipb.StatusResponse) {
	s.Nodes, s.Volumes, s.Disks = s.Nodes[:1], s.Volumes[:1], nil
	s.Volumes[0].LocalNode = s.Nodes[0].Name
}

// usesOf returns all uses of a wizard in the tables of the tests.
func usesOf(wizard string) []formCase {
	all := slices.Concat(protectionForms, placementForms, clusterForms, storageForms, serviceForms)
	for _, c := range vmFormCases {
		all = append(all, formCase{link: c.wizard + "&name=vWS08-WEB01", typed: c.answers, command: c.command})
	}
	for _, c := range moreForms {
		all = append(all, formCase{link: c[0], typed: c[1]})
	}
	return slices.DeleteFunc(all, func(c formCase) bool { return !strings.HasPrefix(c.link+"&", wizard+"&") })
}

const samplePassword = "a long password"

// samples has values for the fields that need a special one, or for which the forms leave the check to the cluster.
var samples = map[string][]string{
	"ca":          {sampleCertificate},
	"certificate": {sampleCertificate},
	"password":    {samplePassword}, "again": {samplePassword}, "peer-password": {samplePassword},
	"token": {"HUSH"}, "key": {"AGE-HUSH-KEY-1"},
	"url": {"https://example.com/a?b&c"}, "user-data": {"#cloud-config\npackages: [vim]\n"},
	"ssh-keys": {"ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8g anna"},
	"hostname": {"web"}, "address": {"192.0.2.11/24"}, "gateway": {"192.0.2.1"}, "dns": {"192.0.2.2, 192.0.2.3"},
	"zone": {"Europe/Berlin"}, "window": {"22:00-05:00"}, "daily": {"08:30"}, "hours": {"1-5"}, "failback": {"22-6"},
	"nodes": {"s5=br1"}, "trunk": {"10-12"}, "mac": {"52:54:00:00:00:01"}, "keys": {"ctrl-alt-f1 a"}, "converge": {"wait, pause"},
	"options": {"plug=3"}, "settings": {"unit=a.service"},
	"kinds": {"node-down, backup-*"}, "path": {"/mnt/a b"}, "share": {"/mnt/a b"}, "directory": {"/mnt/a b"},
}

// samplesOf returns texts to type into a field. The first that the form accepts is used.
func samplesOf(field string) []string {
	if samples[field] != nil {
		return samples[field]
	}
	return []string{"it's two", "other", "3", "3 GiB", "50 GiB", "36h", "50%", "2 MiB/s"}
}

// sampleCertificate is a real one, because clusterctl parses it.
var sampleCertificate = func() string {
	c, err := certificate(secret, "logs.example")
	if err != nil {
		panic(err)
	}
	return strings.TrimSpace(string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate[0]})))
}()

// sampleBackupKey is a real key file, because the console derives the public key from it. Its comment marks it as a secret.
var sampleBackupKey, samplePublicKey = func() (file, public string) {
	file, public, err := backupkey.New()
	if err != nil {
		panic(err)
	}
	return "# hush\n" + file, public
}()
