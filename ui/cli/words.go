package cli

import (
	"errors"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quorate/cluster/rules/notify"
	"quorate/internal/input/choice"
	"quorate/resources"
	"quorate/resources/vm/vmsetting"
)

// wordList describes the words that a flag accepts.
type wordList struct {
	words []string
	// many allows several words, separated by commas.
	many bool
	// open allows other values too, such as a name or a number.
	open bool
}

// wordLists maps each flag name to the words that the flag accepts.
var wordLists = withSettingWords(map[string]wordList{
	"bus":           {words: vmsetting.DiskBuses},
	"card":          {words: vmsetting.CardModels},
	"compress":      {words: []string{"auto", "on", "off"}},
	"controller":    {words: []string{"usb", "scsi"}},
	"converge":      {words: []string{"wait", "pause", "bandwidth", "throttle"}, many: true},
	"disk-bus":      {words: vmsetting.DiskBuses},
	"format":        {words: []string{"raw", "qcow2"}},
	"force":         {words: []string{"stop", "save", "wait"}},
	"level":         {words: []string{"off", "rules", "low", "medium", "high"}},
	"model":         {words: vmsetting.CardModels},
	"on-failure":    {words: []string{"move", "stay"}},
	"priority":      {words: []string{"high", "medium", "low", "no-auto-start"}},
	"quorum":        {words: modes()},
	"role":          {words: []string{"cluster", "cluster-and-client", "none"}},
	"second-factor": {words: rolesOrNone},
	"sensitivity":   {words: []string{"fast", "normal", "wan"}},
	"severity":      {words: notify.Levels},
	"type":          {words: typesOfResources()},
	"watch":         {words: []string{"agent", "disk", "qemu", "none"}, many: true},
	"watch-action":  {words: []string{"event", "reset", "move"}},

	"after":         {words: []string{"none"}, open: true},
	"failback":      {words: []string{"never", "at-once"}, open: true},
	"failovers":     {words: []string{"unlimited", "default"}, open: true},
	"for":           {words: []string{"shutdown"}, open: true},
	"hours":         {words: []string{"any"}, open: true},
	"kind":          {words: notify.Kinds, many: true, open: true},
	"ip":            {words: []string{"none"}, open: true},
	"needs":         {words: []string{"none"}, open: true},
	"possible":      {words: []string{"any"}, open: true},
	"preferred":     {words: []string{"none"}, open: true},
	"processors":    {words: []string{"unlimited"}, open: true},
	"restarts":      {words: []string{"default"}, open: true},
	"warn":          {words: []string{"default"}, open: true},
	"watch-service": {words: []string{"none"}, open: true},
})

func typesOfResources() (names []string) {
	for _, t := range resources.Types {
		names = append(names, t.Name)
	}
	return names
}

// ownWords gives a flag of a command its words, instead of those that wordLists has for flags of that name.
func ownWords(cmd *cobra.Command, flag string, words ...string) {
	f := cmd.Flags().Lookup(flag)
	f.Value = wordValue{f.Value, wordList{words: words}}
	complete(cmd, flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp))
}

// wordValue is a flag's value that is one word of a list, or several.
type wordValue struct {
	pflag.Value
	wordList
}

// Set implements pflag.Value.
func (v wordValue) Set(text string) error {
	parts := []string{text}
	if v.many {
		parts = strings.Split(text, ",")
	}
	for i, part := range parts {
		word, err := choice.Of(part, v.words)
		switch {
		case err == nil:
			parts[i] = word
		case !v.open && text != "": // each command decides what an empty value means
			return err
		}
	}
	return v.Value.Set(strings.Join(parts, ","))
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

// readFlags makes the flags of a command and its subcommands accept times, words and names in all
// usual notations.
func readFlags(cmd *cobra.Command) {
	read := func(f *pflag.Flag) {
		list, has := wordLists[f.Name]
		switch f.Value.Type() {
		case "duration":
			f.Value = timeValue{f.Value}
			if f.DefValue == "0s" {
				f.DefValue = "0" // tells pflag that there is no default to show
			}
		case "bool":
			f.Value = boolValue{f.Value}
		case "string":
			if _, own := f.Value.(wordValue); has && !own {
				f.Value = wordValue{f.Value, list}
			}
		}
	}
	cmd.Flags().VisitAll(read)
	cmd.PersistentFlags().VisitAll(read)
	for _, below := range cmd.Commands() {
		readFlags(below)
	}
}

// flagName maps a notation such as --Disk_Size to the flag's name.
func flagName(_ *pflag.FlagSet, name string) pflag.NormalizedName {
	return pflag.NormalizedName(strings.ToLower(strings.ReplaceAll(name, "_", "-")))
}
