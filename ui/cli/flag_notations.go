package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quorate/internal/input/quantity"
	"quorate/ui/cli/kit"
)

// readFlags makes the flags of a command and its subcommands accept times, words and names in all
// usual notations.
func readFlags(cmd *cobra.Command) {
	read := func(f *pflag.Flag) {
		list, has := kit.WordLists[f.Name]
		switch f.Value.Type() {
		case "duration":
			f.Value = timeValue{f.Value}
			if f.DefValue == "0s" {
				f.DefValue = "0" // tells pflag that there is no default to show
			}
		case "bool":
			f.Value = boolValue{f.Value}
		case "string":
			if _, own := f.Value.(kit.WordValue); has && !own {
				f.Value = kit.WordValue{Value: f.Value, WordList: list}
			}
		}
	}
	cmd.Flags().VisitAll(read)
	cmd.PersistentFlags().VisitAll(read)
	for _, below := range cmd.Commands() {
		readFlags(below)
	}
}

// timeValue is a duration flag that also accepts days and words; time.ParseDuration does not.
type timeValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v timeValue) Set(text string) error {
	d, err := quantity.Time(text)
	if err != nil {
		return err
	}
	return v.Value.Set(d.String())
}

// boolValue is the value of a boolean flag.
type boolValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v boolValue) Set(text string) error {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "yes", "on":
		text = "true"
	case "no", "off":
		text = "false"
	}
	if v.Value.Set(text) != nil {
		return errors.New("use true or false")
	}
	return nil
}

// flagName maps a notation such as --Disk_Size to the flag's name.
func flagName(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(strings.ToLower(strings.ReplaceAll(name, "_", "-")))
}
