package main

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
)

// recapMessages is how many messages of a failed test are repeated: its last step, its failure, and what its cleanup logged.
const recapMessages = 3

// messageStart matches the place in the source with which package testing begins a message. Further lines are indented more.
var messageStart = regexp.MustCompile(`^    \S+\.go:\d+: `)

// recapFailures repeats the last messages of each failed test, because CI keeps only parts of a long output.
func (rs results) recapFailures(out io.Writer) {
	for _, id := range rs.sortedIDs() {
		if rs[id].action != failed {
			continue
		}
		messages := lastMessages(rs[id].output)
		if len(messages) > 0 {
			fmt.Fprintf(out, "last messages of %s:\n%s\n", id, strings.Join(messages, "\n"))
		}
	}
}

// lastMessages returns the first line of each of the last messages. It takes one for each place in the source, because a lab logs the
// output of all its daemons after a failure.
func lastMessages(output []string) []string {
	var messages, places []string
	for _, line := range slices.Backward(output) {
		place := messageStart.FindString(line)
		if place != "" && len(messages) < recapMessages && !slices.Contains(places, place) {
			places = append(places, place)
			messages = append(messages, strings.TrimSuffix(line, "\n"))
		}
	}
	slices.Reverse(messages)
	return messages
}
