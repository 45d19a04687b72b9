package cli

import (
	"encoding/xml"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"quorate/resources"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```[a-z]*\n(.*?)^```$")
	// shellWord matches a shell word, parts of which may be quoted.
	shellWord = regexp.MustCompile(`(?:'[^']*'|[^\s'])+`)
)

// TestExamplesOfGroupsAreUnderstood checks that all commands in docs/howto/groups.md parse, and that their settings
// are valid for the resource type and, if it is installed, the resource agent.
func TestExamplesOfGroupsAreUnderstood(t *testing.T) {
	page, err := os.ReadFile("../../docs/howto/groups.md")
	if err != nil {
		t.Fatal(err)
	}
	found, added := 0, 0
	for _, block := range codeBlock.FindAllStringSubmatch(string(page), -1) {
		for line := range strings.Lines(block[1]) {
			command, is := strings.CutPrefix(strings.TrimSpace(line), "clusterctl ")
			if !is {
				continue
			}
			found++
			command, _, _ = strings.Cut(command, " #")
			command, _, _ = strings.Cut(command, " > ")
			args := shellWord.FindAllString(strings.TrimPrefix(command, "--cluster cluster1 "), -1)
			for i := range args {
				args[i] = strings.ReplaceAll(args[i], "'", "")
			}
			// The fake clusterd has different groups and may return an error for that.
			if f := newFake(t); f.run(t, args...).status != 0 && len(f.asked) == 0 {
				t.Errorf("clusterctl rejects the example %s: %s", command, f.run(t, args...).err)
			}
			if at := slices.Index(args, "--type"); at > 0 {
				added++
				checkExample(t, command, args[at+1], args)
			}
		}
	}
	if found < 20 || added < 10 {
		t.Errorf("found %d examples, of which %d add a resource, want at least 20 and 10", found, added)
	}
}

// checkExample validates the settings in an example that adds a resource.
func checkExample(t *testing.T, command, typ string, args []string) {
	t.Helper()
	settings := map[string]string{}
	for _, arg := range args {
		if name, value, is := strings.Cut(arg, "="); is && !strings.HasPrefix(arg, "--") {
			settings[name] = value
		}
	}
	has, err := resources.TypeNamed(typ)
	if err == nil {
		err = has.CheckSettings(settings)
	}
	if err != nil {
		t.Errorf("checking the settings of %s: %v, want no error", command, err)
	}
	if typ != resources.TypeOCF {
		return
	}
	known := agentParameters(t, settings["agent"])
	for name := range settings {
		if known != nil && name != "agent" && name != "OCF_CHECK_LEVEL" && !slices.Contains(known, name) {
			t.Errorf("%s: the agent has no parameter %s", command, name)
		}
	}
}

// agentParameters returns the parameters of an agent from Debian's resource-agents, or nil if the package is
// not installed.
func agentParameters(t *testing.T, agent string) (names []string) {
	t.Helper()
	const root = "/usr/lib/ocf"
	if _, err := os.Stat(filepath.Join(root, "resource.d", "heartbeat")); err != nil {
		t.Log("resource-agents is not installed: the parameters of ", agent, " are not looked at")
		return nil
	}
	cmd := exec.CommandContext(t.Context(), filepath.Join(root, "resource.d", strings.ReplaceAll(agent, ":", "/")), "meta-data")
	cmd.Env = append(os.Environ(), "OCF_ROOT="+root)
	out, err := cmd.Output()
	var m struct {
		Parameters []struct {
			Name string `xml:"name,attr"`
		} `xml:"parameters>parameter"`
	}
	if err == nil {
		err = xml.Unmarshal(out, &m)
	}
	if err != nil || len(m.Parameters) == 0 {
		t.Errorf("reading the parameters of %s from resource-agents = %v, want at least one parameter", agent, err)
	}
	for _, p := range m.Parameters {
		names = append(names, p.Name)
	}
	return names
}
