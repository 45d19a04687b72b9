package i18n

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// assembledEvents has examples of events that older versions put together from several patterns.
var assembledEvents = map[string]string{
	"address-taken":      "something other than the cluster removed the address 10.0.0.9 from s1; it was restored",
	"backup-report":      "backups of the last day: 2 made, 1 verified, 0 failed; VMs without a recent restore point: 1",
	"fence-agent-failed": "s1 could not be switched off: timeout",
	"group-moved":        "db moved from s1 to s2: s2 was chosen because it has the fewest VMs",
	"migration-path":     "lan cannot be used: timeout",
	"node-kvm-lost":      "s1 no longer has KVM: the node is configured for TCG",
	"node-kvm-restored":  "KVM works on s1 now; VMs that run there are emulated until they are stopped and started",
	"node-resumed":       "s1 is in use again, and these move back to it: db, web",
	"resource-added":     "ip of shop was added: 10.0.0.9",
	"resource-changed":   "ip of shop was changed: 10.0.0.9",
	"room-short":         "if s1 failed, there would be no capacity for db (2048 MiB)",
	"san-path-lost":      "s1 has lost its path over 10.0.0.1:3260 to Volume1",
	"san-path-restored":  "s1 reaches the SAN over 10.0.0.1:3260 again",
	"sign-in-failed":     "3 sign-ins failed on s1: as anna, an unknown name; from 10.0.0.7",
	"witness-lost":       "the witness on Cluster Disk 1 is lost: no node can host it, and its vote does not count",
}

func TestRussianReport(t *testing.T) {
	for english, want := range map[string]string{
		"node s2 is down: s2 has not renewed its lease for 5s": "узел s2 не отвечает: s2 не продлевает аренду уже 5s",
		"down is online on up":                                 "down: в сети на up",
		"db is failed on s1: it failed on s2: disk I/O error":  "db: сбой на s1: сбой на s2: disk I/O error",
		"there is no quorum: 1 of 3 votes, and 2 are needed":   "нет кворума: голосов 1 из 3, а нужно 2",
		"no node can run it; not s1: it is down; not s2: it does not reach Volume1": "ни один узел не может её запустить; " +
			"не s1: он не работает; не s2: ему недоступен Volume1",
		"Check the SAN: clusterctl csv show 'a is b'":                       "Проверьте SAN: clusterctl csv show 'a is b'",
		"the virtual network lan was added, with the bridge br7, on s2 br8": "добавлена сеть машин lan с мостом br7, on s2 br8",
		"the frobnicator is out of order":                                   "the frobnicator is out of order",
	} {
		if got := olderRussian(english); got != want {
			t.Errorf("olderRussian(%q) = %q, want %q", english, got, want)
		}
	}
}

// TestEveryPatternKeepsItsValues fills each pattern with random names, and checks that no other pattern takes the text.
func TestEveryPatternKeepsItsValues(t *testing.T) {
	random := rand.New(rand.NewPCG(41, 1))
	for _, p := range reportPatterns() {
		english, want := p.english, p.russian[0]
		for i, kind := range p.slots {
			value := fmt.Sprint([]string{"vm-", "Бухгалтерия-", "10.0.0.1:"}[random.IntN(3)], random.IntN(1000))
			translation := value
			switch kind {
			case wordSlot:
				value, translation = "online", catalogues["ru"].Words["online"]
			case suffixSlot:
				value, translation = "", ""
			}
			english, want = strings.Replace(english, "%s", value, 1), want+translation+p.russian[i+1]
		}
		if got := olderRussian(english); got != want {
			t.Errorf("olderRussian(%q) = %q, want %q", english, got, want)
		}
	}
}

// FuzzOlderRussian checks that a translation loses no digit of the text, since no pattern drops a value.
func FuzzOlderRussian(f *testing.F) {
	for _, text := range assembledEvents {
		f.Add(text)
	}
	f.Add(strings.Repeat("1 is ", 300))
	f.Fuzz(func(t *testing.T, text string) {
		got := olderRussian(text)
		for _, digit := range "0123456789" {
			if strings.Count(got, string(digit)) != strings.Count(text, string(digit)) {
				t.Errorf("olderRussian(%q) = %q, want the same digits", text, got)
			}
		}
	})
}
