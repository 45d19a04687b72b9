package kit

import (
	"slices"
	"strings"

	"quorate/internal/shell"
)

// Command is a clusterctl command, several of them, or the flags for one. Its words are quoted for a shell.
type Command []string

// lineBreak is the word between two commands.
const lineBreak = "\n"

// Clusterctl begins a command with its verbs and arguments.
func Clusterctl(verbs string, arguments ...string) Command {
	return Command{"clusterctl", verbs}.WithArguments(arguments...)
}

// WithArguments adds words that are not flags.
func (c Command) WithArguments(arguments ...string) Command {
	c = slices.Clone(c)
	for _, argument := range arguments {
		c = append(c, shell.Quote(argument))
	}
	return c
}

// With adds a flag, unless its value is empty.
func (c Command) With(flag, value string) Command {
	return c.When(value != "", flag, shell.Quote(value))
}

// WithFile adds a flag that names the file with a secret, if there is a secret. The user replaces the placeholder.
func (c Command) WithFile(flag string, needed bool) Command {
	return c.When(needed, flag, "FILE")
}

// WithValue adds a flag, even if its value is empty.
func (c Command) WithValue(flag, value string) Command {
	return c.When(true, flag, shell.Quote(value))
}

// WithFlag adds a flag that takes no value.
func (c Command) WithFlag(flag string) Command { return c.When(true, flag) }

// WithSwitch adds a flag that switches a setting on or off.
func (c Command) WithSwitch(flag string, on bool) Command {
	return c.When(on, flag).When(!on, flag+"=false")
}

// WithEach repeats a flag for each value.
func (c Command) WithEach(flag string, values []string) Command {
	for _, value := range values {
		c = c.With(flag, value)
	}
	return c
}

// WithList adds a flag whose values are separated by commas. Without values it gets the word none, if there is one.
func (c Command) WithList(flag string, values []string, none string) Command {
	if len(values) == 0 {
		return c.With(flag, none)
	}
	return c.With(flag, strings.Join(values, ","))
}

// When adds words, such as a flag without a value, if a condition holds.
func (c Command) When(condition bool, words ...string) Command {
	if !condition {
		return c
	}
	return slices.Concat(c, words)
}

// And adds flags that were put together separately.
func (c Command) And(flags Command) Command { return slices.Concat(c, flags) }

// Then adds a command that runs only if the previous one has succeeded, as the steps of a form do. Either may be empty.
func (c Command) Then(next Command) Command {
	return c.When(len(c) > 0 && len(next) > 0, "&&").Also(next)
}

// Also adds a command that does not depend on the previous one. Either may be empty.
func (c Command) Also(next Command) Command {
	return c.When(len(c) > 0 && len(next) > 0, lineBreak).And(next)
}

// String returns the text to type, with each command on its own line.
func (c Command) String() string {
	var text strings.Builder
	for i, word := range c {
		if i > 0 && word != lineBreak && c[i-1] != lineBreak {
			text.WriteByte(' ')
		}
		text.WriteString(word)
	}
	return text.String()
}
