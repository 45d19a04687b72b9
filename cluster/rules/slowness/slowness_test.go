package slowness

import (
	"slices"
	"strings"
	"testing"

	"quorate/cluster/rules/series"
)

var (
	sql    = series.OfVM("sql")
	files  = series.OfVM("files")
	volume = series.Key{Kind: series.Volume, ID: 1}
	other  = series.Key{Kind: series.Volume, ID: 2}
)

// minute has the samples of two nodes. sql runs on s1, and files on s2.
type minute struct {
	sql, files, s1, volumeOnS1, volumeOnS2 series.Sample
	earlier                                []series.Sample
}

// load sets the traffic of a sample: reads of a size in KiB, each taking some milliseconds.
func load(s *series.Sample, perSecond, kib, ms float64) {
	s.Values[series.Reads], s.Values[series.ReadBytes], s.Values[series.DiskTime] = perSecond, perSecond*kib*1024, perSecond*ms/1000
}

// quiet returns a minute in which both VMs have a light load, and are served quickly.
func quiet() *minute {
	m := &minute{
		sql: series.Sample{Key: sql, Node: 1, Volume: volume}, files: series.Sample{Key: files, Node: 2, Volume: volume},
		s1:         series.Sample{Key: series.OfNode(1), Node: 1},
		volumeOnS1: series.Sample{Key: volume, Node: 1}, volumeOnS2: series.Sample{Key: volume, Node: 2},
	}
	for _, s := range []*series.Sample{&m.sql, &m.files, &m.s1, &m.volumeOnS1, &m.volumeOnS2} {
		s.Seconds = 60
		s.Values[series.CPU], s.Values[series.CPUs], s.Values[series.MemorySize] = 0.1, 2, 4<<30
		load(s, 20, 8, 1)
	}
	return m
}

// slowVolume makes every request of the light load take 40 ms.
func (m *minute) slowVolume() {
	for _, s := range []*series.Sample{&m.sql, &m.files, &m.volumeOnS1, &m.volumeOnS2} {
		load(s, 20, 8, 40)
	}
}

func (m *minute) diagnose() Diagnosis {
	return Diagnose(Input{
		VM: sql, Samples: []series.Sample{m.sql, m.files, m.s1, m.volumeOnS1, m.volumeOnS2}, Earlier: m.earlier,
		Names: map[series.Key]string{sql: "sql", files: "files", volume: "Volume1", series.OfNode(1): "s1", series.OfNode(2): "s2"},
	})
}

func busyNeighbour(m *minute) {
	m.slowVolume()
	load(&m.files, 800, 64, 40)
	load(&m.volumeOnS2, 800, 64, 40)
}

// busyNode gives s2 traffic that is not that of its VM.
func busyNode(m *minute) {
	m.slowVolume()
	load(&m.volumeOnS2, 100, 4096, 40)
}

func TestEachCauseIsNamedAlone(t *testing.T) {
	for _, c := range []struct {
		story      string
		change     func(*minute)
		kind, says string
	}{
		{"a quiet cluster", func(*minute) {}, "", "no measurement shows"},
		{"an idle VM on an overloaded, emulating node that swaps", func(m *minute) {
			busyNeighbour(m)
			load(&m.sql, 0.1, 8, 90)
			m.sql.Values[series.Emulated], m.s1.Values[series.CPUWait], m.s1.Values[series.HostSwapIn] = 1, 0.9, 5000
		}, "", "no measurement shows"},
		{"a neighbour", busyNeighbour, "neighbour", "files keeps Volume1 busy, with 800 operations and 50 MiB"},
		{"a busy VM on another volume", func(m *minute) {
			m.slowVolume()
			m.files.Volume = other
			load(&m.files, 800, 64, 40)
		}, "san", "Volume1"},
		{"a neighbour whose load the SAN served quickly before", func(m *minute) {
			busyNeighbour(m)
			m.earlier = []series.Sample{m.volumeOnS2}
			load(&m.earlier[0], 900, 64, 2)
		}, "san", "40 ms"},
		{"a backup", func(m *minute) {
			busyNode(m)
			m.volumeOnS2.Values[series.Backup], m.files.Values[series.Backup] = 1, 1
		}, "backup", "of files keeps Volume1 busy"},
		{"the backup of a VM that is off", func(m *minute) {
			busyNode(m)
			m.volumeOnS2.Values[series.Backup] = 1
		}, "backup", "Volume1 is kept busy by a backup or replication on s2"},
		{"a storage move", func(m *minute) {
			busyNode(m)
			m.volumeOnS2.Values[series.Moving] = 1
		}, "storage-move", "on s2"},
		{"a clone", busyNode, "other-io", "on s2"},
		{"its own limit", func(m *minute) {
			load(&m.sql, 20, 8, 200)
			m.sql.Values[series.LimitUse] = 1
		}, "limit", "own limit"},
		{"its own deep queue", func(m *minute) {
			m.slowVolume()
			load(&m.sql, 800, 64, 40)
			load(&m.volumeOnS1, 800, 64, 40)
		}, "own-io", "sql itself"},
		{"two equal VMs", func(m *minute) {
			for _, s := range []*series.Sample{&m.sql, &m.files, &m.volumeOnS1, &m.volumeOnS2} {
				load(s, 80, 8, 40)
			}
		}, "busy-volume", "together"},
		{"the path of one node", func(m *minute) {
			load(&m.sql, 20, 8, 40)
			load(&m.volumeOnS1, 20, 8, 40)
		}, "san-path", "from s1 to Volume1 is slow: a request takes 40 ms, while s2"},
		{"the path of one node to a SAN that is not fast", func(m *minute) {
			load(&m.sql, 1, 8, 1100)
			load(&m.volumeOnS1, 1, 8, 1100)
			load(&m.volumeOnS2, 1, 8, 30)
		}, "san-path", "while s2 is served much faster"},
		{"the path of another node", func(m *minute) {
			m.slowVolume()
			load(&m.files, 1, 8, 1100)
			load(&m.volumeOnS2, 1, 8, 1100)
		}, "san", "takes 40 ms from s1, and much longer from s2"},
		{"a slow SAN, and another node without a path", func(m *minute) {
			m.slowVolume()
			load(&m.files, 1, 8, 1100)
			load(&m.volumeOnS2, 1, 8, 1100)
			m.volumeOnS2.Values[series.Redirected] = 1
		}, "san", "the load does not explain"},
		{"a slow SAN", (*minute).slowVolume, "san", "the load does not explain"},
		{"no path", func(m *minute) {
			m.slowVolume()
			m.volumeOnS1.Values[series.Redirected] = 1
		}, "redirected", "s1 has no path"},
		{"a delay above the volume", func(m *minute) { load(&m.sql, 20, 8, 40) }, "", "no measurement shows why"},
		{"noded did not respond", func(m *minute) {
			m.slowVolume()
			m.volumeOnS1.Values = series.Unknown()
		}, "", "no measurement shows why"},
		{"too few host CPUs", func(m *minute) { m.sql.Values[series.CPUWait] = 0.3 }, "host-cpus", "s1 has too few CPUs"},
		{"its own vCPUs", func(m *minute) { m.sql.Values[series.CPU] = 2.1 }, "own-cpus", "100 %"},
		{"emulation", func(m *minute) { m.sql.Values[series.CPU], m.sql.Values[series.Emulated] = 2, 1 }, "no-kvm", "without KVM on s1"},
		{"a migration that does not throttle", func(m *minute) { m.sql.Values[series.Throttle] = 0.01 }, "", "no measurement shows"},
		{"a migration", func(m *minute) { m.sql.Values[series.Throttle] = 0.6 }, "migration", "60 %"},
		{"pages that stay swapped out", func(m *minute) { m.sql.Values[series.Swapped] = 1 << 30 }, "", "no measurement shows"},
		{"a node that swaps", func(m *minute) {
			m.sql.Values[series.Swapped], m.s1.Values[series.HostSwapIn] = 1<<30, 500
		}, "host-swap", "swapped out 1 GiB of sql"},
		{"a guest that swaps", func(m *minute) { m.sql.Values[series.GuestSwapIn] = 2 << 20 }, "guest-swap", "2 MiB"},
		{"a VM that was off", func(m *minute) { m.sql.Key = series.OfVM("another") }, "", "was not measured"},
	} {
		m := quiet()
		c.change(m)
		d := m.diagnose()
		var kinds []string
		for _, cause := range d.Causes {
			kinds = append(kinds, cause.Kind)
		}
		if !slices.Equal(kinds, strings.Fields(c.kind)) || !strings.Contains(d.Summary.String(), c.says) {
			t.Errorf("%s: the causes are %q, with %q; want %q, with %q", c.story, kinds, d.Summary, c.kind, c.says)
		}
		if isSlow := slices.ContainsFunc(d.Checks, func(c Check) bool { return c.State == Slow }); c.kind != "" && !isSlow {
			t.Errorf("%s: a cause is named, but no check is slow: %v", c.story, d.Checks)
		}
	}
}

func TestWhatWasNotMeasuredIsNotFine(t *testing.T) {
	m := quiet()
	m.sql.Values = series.Unknown()
	d := m.diagnose()
	if len(d.Checks) != 3 || slices.ContainsFunc(d.Checks, func(c Check) bool { return c.State != Unknown }) || len(d.Causes) > 0 {
		t.Errorf("checks = %v, causes = %v; want three unknown checks", d.Checks, d.Causes)
	}
}
