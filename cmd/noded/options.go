package main

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"runtime/debug"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"quorate/host/disk/iscsi"
	"quorate/internal/bounded"
	"quorate/internal/input/edited"
	"quorate/node/noded"
)

// file is the configuration file. Flags override it.
type file struct {
	State     string `yaml:"state"`
	Run       string `yaml:"run"`
	Storage   string `yaml:"storage"`
	Listen    string `yaml:"listen"`
	Initiator string `yaml:"initiator"`
	LogLevel  string `yaml:"log-level"`
	Realtime  bool   `yaml:"realtime"`
	Watchdog  string `yaml:"watchdog"`
}

// version is the version of this build, set by the linker. If it is empty, the version in Go's build info is
// used.
var version string

const defaultConfig = "/etc/quorate/noded.yaml"

type allOptions struct {
	noded.Options
	realtime bool
	// check makes noded validate the settings and exit.
	check bool
}

// options reads flags and configuration.
func options(args []string) (allOptions, *zap.Logger, error) {
	var f file
	set := flag.NewFlagSet("noded", flag.ContinueOnError)
	config := set.String("config", defaultConfig, "configuration `file` (YAML); the default one may be missing")
	set.StringVar(&f.State, "state", "", "`directory` for persistent data (default /var/lib/quorate)")
	set.StringVar(&f.Run, "run", "", "`directory` for the socket (default /run/quorate)")
	set.StringVar(&f.Storage, "storage", "", "`directory` below which volumes are mounted (default /ClusterStorage)")
	set.StringVar(&f.Listen, "listen", "", "host:port where other nodes access volumes (default :7401)")
	set.StringVar(&f.LogLevel, "log-level", "", "debug, info, warn or error (default info)")
	check := set.Bool("check", false, "check the settings, and do not start")
	if err := set.Parse(args); err != nil {
		return allOptions{}, nil, err
	}
	if set.NArg() > 0 {
		return allOptions{}, nil, fmt.Errorf("unexpected argument %q: noded accepts only flags", set.Arg(0))
	}
	given := false
	set.Visit(func(fl *flag.Flag) { given = given || fl.Name == "config" && *config != defaultConfig })
	fromFile, err := read(*config, given)
	if err != nil {
		return allOptions{}, nil, err
	}
	f = merge(f, fromFile)
	if name, err := iscsi.ReadName(f.Initiator); err == nil {
		f.Initiator = name // clusterd refuses to start with an invalid name
	}
	level := zapcore.InfoLevel
	if f.LogLevel != "" {
		if level, err = zapcore.ParseLevel(f.LogLevel); err != nil {
			return allOptions{}, nil, fmt.Errorf("log-level %q: must be debug, info, warn or error", f.LogLevel)
		}
	}
	c := zap.NewProductionConfig()
	c.Encoding = "console"
	c.Level = zap.NewAtomicLevelAt(level)
	c.Sampling = nil
	c.EncoderConfig.EncodeTime = zapcore.RFC3339NanoTimeEncoder
	c.DisableStacktrace = true
	log, err := c.Build()
	if err != nil {
		return allOptions{}, nil, err
	}
	host, err := os.Hostname()
	if err != nil {
		return allOptions{}, nil, err
	}
	o := apply(f, noded.DefaultOptions(host, log))
	if err := o.Validate(); err != nil {
		return allOptions{}, nil, err
	}
	return allOptions{o, f.Realtime, *check}, log, nil
}

// read parses the file strictly: unknown keys are errors.
func read(name string, must bool) (file, error) {
	var f file
	b, err := bounded.ReadFile(name, bounded.Settings)
	if errors.Is(err, fs.ErrNotExist) && !must {
		return f, nil
	}
	if err != nil {
		return f, err
	}
	if err := edited.First(b, &f); err != nil {
		return f, fmt.Errorf("%s: %w", name, err)
	}
	return f, nil
}

// merge fills the settings that were not given as flags from the configuration file.
func merge(f, under file) file {
	fill := func(s *string, with string) {
		if *s == "" {
			*s = with
		}
	}
	fill(&f.State, under.State)
	fill(&f.Run, under.Run)
	fill(&f.Storage, under.Storage)
	fill(&f.Listen, under.Listen)
	fill(&f.LogLevel, under.LogLevel)
	f.Initiator = under.Initiator
	f.Realtime = under.Realtime
	f.Watchdog = under.Watchdog
	return f
}

// apply replaces the defaults by the values that were given.
func apply(f file, o noded.Options) noded.Options {
	over := func(s *string, with string) {
		if with != "" {
			*s = with
		}
	}
	over(&o.StateDir, f.State)
	over(&o.RunDir, f.Run)
	over(&o.StorageDir, f.Storage)
	over(&o.Listen, f.Listen)
	over(&o.InitiatorName, f.Initiator)
	over(&o.Watchdog, f.Watchdog)
	o.Version = version
	if b, ok := debug.ReadBuildInfo(); ok && version == "" {
		o.Version = b.Main.Version
	}
	return o
}
