package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io/fs"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quorate/host/disk/kernel"
	"quorate/internal/bounded"
	"quorate/internal/input/edited"
	"quorate/node/options"
	"quorate/resources/vm"
)

// file is the configuration file. Flags override it.
type file struct {
	Name       string            `yaml:"name"`
	State      string            `yaml:"state"`
	Run        string            `yaml:"run"`
	Etc        string            `yaml:"etc"`
	Storage    string            `yaml:"storage"`
	Media      string            `yaml:"media"`
	Listen     string            `yaml:"listen"`
	KeeperPort int               `yaml:"keeper-port"`
	GossipPort int               `yaml:"gossip-port"`
	Profile    string            `yaml:"profile"`
	Accel      string            `yaml:"accel"`
	QEMU       string            `yaml:"qemu"`
	Networks   map[string]string `yaml:"networks"`
	LogLevel   string            `yaml:"log-level"`
	Backups    string            `yaml:"backups"`
	BackupKey  string            `yaml:"backup-passphrase-file"`
	KernelLUNs *bool             `yaml:"kernel-luns"`
	Metrics    options.Metrics   `yaml:"metrics"`
	Console    options.Console   `yaml:"console"`
}

const defaultConfig = "/etc/quorate/clusterd.yaml"

type allOptions struct {
	options.Node
	// check makes clusterd validate the settings and exit.
	check bool
}

// readOptions reads flags and configuration.
func readOptions(args []string) (allOptions, error) {
	var f file
	set := flag.NewFlagSet("clusterd", flag.ContinueOnError)
	config := set.String("config", defaultConfig, "configuration `file` (YAML); the default one may be missing")
	set.StringVar(&f.Name, "name", "", "`name` of the node (default its host name)")
	set.StringVar(&f.State, "state", "", "`directory` for persistent data (default /var/lib/quorate)")
	set.StringVar(&f.Run, "run", "", "`directory` for sockets and VM runtime files (default /run/quorate)")
	set.StringVar(&f.Listen, "listen", "", "host:port of the TLS port (default :7400)")
	set.StringVar(&f.Accel, "accel", "", "accelerator for VMs: auto, kvm or tcg (default auto)")
	set.StringVar(&f.LogLevel, "log-level", "", "debug, info, warn or error (default info)")
	check := set.Bool("check", false, "check the settings, and do not start")
	if err := set.Parse(args); err != nil {
		return allOptions{}, err
	}
	if set.NArg() > 0 {
		return allOptions{}, fmt.Errorf("unexpected argument %q: clusterd accepts only flags", set.Arg(0))
	}
	given := false
	set.Visit(func(fl *flag.Flag) { given = given || fl.Name == "config" && *config != defaultConfig })
	under, err := read(*config, given)
	if err != nil {
		return allOptions{}, err
	}
	log, err := logger(cmp.Or(f.LogLevel, under.LogLevel, "info"))
	if err != nil {
		return allOptions{}, err
	}
	luns := kernel.Server
	if under.KernelLUNs != nil && !*under.KernelLUNs {
		luns = ""
	}
	return allOptions{options.Node{
		Name: cmp.Or(f.Name, under.Name), StateDir: cmp.Or(f.State, under.State), RunDir: cmp.Or(f.Run, under.Run), EtcDir: under.Etc,
		StorageDir: under.Storage, MediaDir: under.Media, Listen: cmp.Or(f.Listen, under.Listen), KeeperPort: under.KeeperPort,
		GossipPort: under.GossipPort,
		Profile:    under.Profile, Accel: vm.Accel(cmp.Or(f.Accel, under.Accel)), QEMU: under.QEMU, Networks: under.Networks,
		Metrics: under.Metrics, Console: under.Console, Log: log,
		BackupDir: under.Backups, BackupPassphrase: under.BackupKey, KernelLUNs: luns,
	}, *check}, nil
}

// read parses the file strictly: unknown keys are errors.
func read(name string, must bool) (file, error) {
	var f file
	b, err := bounded.ReadFile(name, bounded.Settings)
	if errors.Is(err, fs.ErrNotExist) && !must {
		return f, nil
	} else if err != nil {
		return f, err
	}
	if err := edited.First(b, &f); err != nil {
		return f, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}

func logger(level string) (*zap.Logger, error) {
	l, err := zapcore.ParseLevel(level)
	if err != nil {
		return nil, fmt.Errorf("log-level %q: must be debug, info, warn or error", level)
	}
	c := zap.NewProductionConfig()
	c.Encoding = "console"
	c.Level = zap.NewAtomicLevelAt(l)
	c.Sampling = nil
	c.EncoderConfig.EncodeTime = zapcore.RFC3339NanoTimeEncoder
	c.DisableStacktrace = true
	return c.Build()
}
