package rig

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"quorate/test/lab/box"
)

// Consoles reads the serial consoles of all VMs on all nodes, from the host. It keeps the logs open, so it
// also gets the last lines of a node that has lost its power. It is for one goroutine at a time.
type Consoles struct {
	rig   *Rig
	roots map[string]string // by node: the path of its root directory on the host
	logs  []*consoleLog     // most recently grown log first
}

type consoleLog struct {
	vm, node string
	file     *os.File
	info     os.FileInfo
	offset   int64
}

// Output holds a guest's reports on one node.
type Output struct {
	VM, Node string
	Reports  []Report
}

// Consoles returns a reader that starts at the beginning of each log.
func (r *Rig) Consoles() *Consoles { return &Consoles{rig: r, roots: map[string]string{}} }

// Poll returns the reports since the last call. For a VM that has moved, those of its previous node come first.
func (c *Consoles) Poll() []Output {
	for _, node := range c.rig.Lab.Nodes() {
		c.openNewLogs(node)
	}
	var outputs []Output
	var grown, idle []*consoleLog
	for _, log := range c.logs {
		if reports := log.read(); len(reports) > 0 {
			outputs, grown = append(outputs, Output{log.vm, log.node, reports}), append(grown, log)
		} else {
			idle = append(idle, log)
		}
	}
	slices.Reverse(grown)
	c.logs = append(grown, idle...)
	return outputs
}

func (c *Consoles) openNewLogs(node string) {
	if _, err := os.Stat(c.roots[node]); err != nil {
		pid, _ := box.At(c.rig.Lab.NodeDir(node)).PID() // 0 while the node is off, which matches no process
		c.roots[node] = fmt.Sprintf("/proc/%d/root", pid)
	}
	links, _ := filepath.Glob(c.roots[node] + "/run/quorate/machines/*/console.log") // the pattern is valid
	for _, link := range links {
		path, vm := link, filepath.Base(filepath.Dir(link))
		if target, err := os.Readlink(link); err == nil {
			path = c.roots[node] + target
		}
		file, err := os.Open(path)
		if err != nil {
			continue // the VM has not started yet, or was removed
		}
		info, err := file.Stat()
		if err != nil || slices.ContainsFunc(c.logs, func(l *consoleLog) bool { return os.SameFile(l.info, info) }) {
			file.Close()
			continue
		}
		c.logs = append(c.logs, &consoleLog{vm: vm, node: node, file: file, info: info})
	}
}

// read returns the reports in the complete lines that were added.
func (l *consoleLog) read() []Report {
	info, err := l.file.Stat()
	if err != nil || info.Size() == l.offset {
		return nil
	}
	if info.Size() < l.offset { // the log was truncated
		l.offset = 0
	}
	text, _ := io.ReadAll(io.NewSectionReader(l.file, l.offset, info.Size()-l.offset)) // the rest is read next time
	text = text[:bytes.LastIndexByte(text, '\n')+1]
	l.offset += int64(len(text))
	return slices.Compact(ParseReports(text))
}

// Close closes the logs.
func (c *Consoles) Close() {
	for _, log := range c.logs {
		log.file.Close()
	}
}
