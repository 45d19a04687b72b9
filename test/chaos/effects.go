package chaos

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"
)

// instant is a time in nanoseconds since 1970.
type instant int64

// never is the end time of a command that may still take effect.
const never = instant(math.MaxInt64)

func (t instant) String() string { return time.Unix(0, int64(t)).Format("15:04:05.000") }

// outcome is the guarantee that a command's exit status gives.
type outcome int

const (
	unknown outcome = iota // the command may take effect, even after it has exited
	done
	refused // the command has no effect
)

// outcomeOf follows docs/reference/scripting.md. Without quorum, a proposal that was already sent may still be committed.
func outcomeOf(status int) outcome {
	switch status {
	case 0:
		return done
	case 2, 3, 4:
		return refused
	}
	return unknown
}

// command is an attempt to change one VM, by an administrator or by a fault.
type command struct {
	text string
	// vm identifies the VM that it changes or creates. It is allVMs for a fault.
	vm         string
	begin, end instant
	outcome    outcome
	effects    []effect
	// disk is the moment to which the command resets the VM's disk, or nil.
	disk *moment
	// settled means that a command with an unknown outcome can no longer take effect after its end.
	settled bool
}

// until is the last instant at which the command can take effect.
func (c *command) until() instant {
	if c.outcome == done || c.settled {
		return c.end
	}
	return never
}

// effect sets a fact of a VM. A key that ends in * stands for all keys with that prefix.
type effect struct{ key, value string }

// allVMs is the VM name of a command that may affect any VM.
const allVMs = "*"

// anyValue is the value of an effect whose result cannot be predicted.
const anyValue = "*"

// sets returns the value that the command gives to a fact. Its first matching effect counts.
func (c *command) sets(vm, key string) (string, bool) {
	for _, e := range c.effects {
		prefix, isPattern := strings.CutSuffix(e.key, "*")
		if (c.vm == vm || c.vm == allVMs) && (e.key == key || isPattern && strings.HasPrefix(key, prefix)) {
			return e.value, true
		}
	}
	return "", false
}

// facts describe a VM by keys such as "volume" or "nic:MAC". Absent properties are empty.
type facts map[string]string

// violation is a broken invariant.
type violation struct{ kind, text string }

// judgeEffects compares the facts of all VMs before and after some commands. Each fact must have the value of a
// command that was not refused, and that was not followed by a successful command for the same fact.
func judgeEffects(before, after map[string]facts, commands []*command) []violation {
	keys := map[string]facts{}
	note := func(vm, key string) {
		if keys[vm] == nil {
			keys[vm] = facts{}
		}
		keys[vm][key] = ""
	}
	for _, all := range []map[string]facts{before, after} {
		for vm := range all {
			for key := range all[vm] {
				note(vm, key)
			}
		}
	}
	for _, c := range commands {
		for _, e := range c.effects {
			if c.vm != allVMs && !strings.HasSuffix(e.key, "*") {
				note(c.vm, e.key)
			}
		}
	}
	var found []violation
	for _, vm := range slices.Sorted(maps.Keys(keys)) {
		for _, key := range slices.Sorted(maps.Keys(keys[vm])) {
			if after[vm] != nil || key == "name" { // a VM that is gone has no other facts
				found = append(found, judgeFact(vm, key, before[vm][key], after[vm][key], commands)...)
			}
		}
	}
	return found
}

func judgeFact(vm, key, before, after string, commands []*command) []violation {
	var last *command // the successful command that started last
	for _, c := range commands {
		if value, ok := c.sets(vm, key); ok && value != anyValue && c.outcome == done && (last == nil || c.begin > last.begin) {
			last = c
		}
	}
	if last == nil && after == before {
		return nil
	}
	var suspect *command
	for _, c := range commands {
		switch value, ok := c.sets(vm, key); {
		case !ok || value != after && value != anyValue || last != nil && c.until() < last.begin:
		case c.outcome != refused:
			return nil
		case value == after:
			suspect = c
		}
	}
	text := fmt.Sprintf("%s of %s is %q", key, vm, after)
	switch {
	case suspect != nil:
		return []violation{{"refused-but-done", fmt.Sprintf("%s, although `%s` was refused at %v", text, suspect.text, suspect.end)}}
	case last != nil:
		return []violation{{"done-without-effect", fmt.Sprintf("%s, although `%s` succeeded at %v", text, last.text, last.end)}}
	}
	return []violation{{"changed-unasked", fmt.Sprintf("%s instead of %q, although no command changed it", text, before)}}
}
