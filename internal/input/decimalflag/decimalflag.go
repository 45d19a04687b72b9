// Package decimalflag makes the integer flags of a program decimal. On its own, pflag reads --vlan 042 as octal, which is VLAN 34.
package decimalflag

import (
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"quorate/internal/input/quantity"
)

// Apply changes the integer flags of a command and of all commands below it.
func Apply(cmd *cobra.Command) {
	cmd.Flags().VisitAll(wrap)
	cmd.PersistentFlags().VisitAll(wrap)
	for _, below := range cmd.Commands() {
		Apply(below)
	}
}

func wrap(f *pflag.Flag) {
	_, wrapped := f.Value.(value)
	if !wrapped && strings.HasPrefix(strings.TrimPrefix(f.Value.Type(), "u"), "int") {
		f.Value = value{f.Value}
	}
}

type value struct{ pflag.Value }

// Set implements pflag.Value. The text of a slice flag has several numbers.
func (v value) Set(text string) error {
	numbers := strings.Split(text, ",")
	for i, number := range numbers {
		numbers[i] = quantity.Unpad(number)
	}
	return v.Value.Set(strings.Join(numbers, ","))
}
