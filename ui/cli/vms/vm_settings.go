package vms

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/proto"

	"quorate/resources/vm/vmsetting"
	"quorate/ui/cli/kit"
)

// settingFlags are a command's flags for the rows of vmsetting.Table.
type settingFlags struct {
	all []settingFlag
	// zeroKeeps accepts 0 for the memory, which then stays as it is.
	zeroKeeps bool
}

type settingFlag struct {
	vmsetting.Setting
	flag  *pflag.Flag
	value func() (any, error)
}

// add adds a flag for each setting that the request has a field for. The values in the request are the defaults.
func (s *settingFlags) add(a *kit.App, cmd *cobra.Command, request proto.Message, help func(vmsetting.Setting) string) {
	defaults := vmsetting.Read(request)
	for _, setting := range vmsetting.For(request) {
		number, _ := defaults[setting.Key].(int64)
		value := s.define(a, cmd.Flags(), setting, number)
		flag := cmd.Flags().Lookup(setting.Flag)
		flag.Usage = help(setting)
		s.all = append(s.all, settingFlag{setting, flag, value})
		switch {
		case setting.Kind == vmsetting.Medium:
			kit.CompleteFlag(cmd, setting.Flag, completeMedia(a, cobra.ShellCompDirectiveDefault))
		case setting.Words != nil:
			kit.CompleteFlag(cmd, setting.Flag, cobra.FixedCompletions(setting.Words, cobra.ShellCompDirectiveNoFileComp))
		}
	}
}

// define defines the flag of a setting, and returns a function that gets its value. number is the default of a Count or a Memory.
func (s *settingFlags) define(a *kit.App, f *pflag.FlagSet, setting vmsetting.Setting, number int64) func() (any, error) {
	name := setting.Flag
	if setting.Removable {
		l := &limit{parse: parseCount}
		if setting.Kind == vmsetting.Memory {
			l.parse = parseMiB
		}
		f.Var(l, name, "")
		return func() (any, error) { return l.orZero(), nil }
	}
	switch setting.Kind {
	case vmsetting.Switch:
		return valueAt(f.Bool(name, false, ""))
	case vmsetting.Duration:
		return valueAt(f.Duration(name, 0, ""))
	case vmsetting.Tags:
		tags := f.StringArray(name, nil, "")
		return func() (any, error) { // an empty one stands for none
			return slices.DeleteFunc(slices.Clone(*tags), func(tag string) bool { return tag == "" }), nil
		}
	case vmsetting.Count:
		count := f.Int32(name, int32(number), "")
		return func() (any, error) { return int64(*count), nil }
	case vmsetting.Memory:
		bytes := kit.SizeValue(number << 20)
		f.Var(kit.MemorySizeValue{SizeValue: &bytes}, name, "")
		return func() (any, error) {
			if bytes < 1<<20 && (bytes != 0 || setting.Required && !s.zeroKeeps) {
				return nil, kit.UsageError("--%s %s is less than 1 MiB: add a unit, as in 2GiB", name, kit.FormatSize(int64(bytes)))
			}
			return int64(bytes) >> 20, nil
		}
	case vmsetting.Medium:
		file := f.String(name, "", "")
		return func() (any, error) { return fileOrMedium(a, *file) }
	default:
		return valueAt(f.String(name, "", ""))
	}
}

func valueAt[T any](value *T) func() (any, error) {
	return func() (any, error) { return *value, nil }
}

// write puts the flags that were given into a request.
func (s *settingFlags) write(request proto.Message) error {
	for _, f := range s.all {
		if !f.flag.Changed {
			continue
		}
		value, err := f.value()
		if err != nil {
			return err
		}
		f.Write(request, value)
	}
	return nil
}

// helpForNew is the help of a flag for a new VM.
func helpForNew(s vmsetting.Setting) string {
	if s.Default == "" {
		return helpWithWords(s)
	}
	return helpWithWords(s) + " (default: " + s.Default + ")"
}

// helpForChange is the help of a flag for an existing VM.
func helpForChange(s vmsetting.Setting) string {
	if s.ChangeHelp == "" {
		return helpWithWords(s)
	}
	return helpWithWords(s) + "; " + s.ChangeHelp
}

func helpWithWords(s vmsetting.Setting) string {
	if s.Kind != vmsetting.Word {
		return s.Help
	}
	last := len(s.Words) - 1
	return s.Help + ": " + strings.Join(s.Words[:last], ", ") + " or " + s.Words[last]
}
