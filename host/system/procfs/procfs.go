// Package procfs reads the files in /proc that have one key and value on each line.
package procfs

import (
	"bufio"
	"os"
	"strings"
)

// Fields calls take with the key and the value of each line of a file, until take returns false.
func Fields(path, sep string, take func(key, value string) bool) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	sc := bufio.NewScanner(file)
	for sc.Scan() {
		key, value, _ := strings.Cut(sc.Text(), sep)
		if !take(strings.TrimSpace(key), strings.TrimSpace(value)) {
			return nil
		}
	}
	return sc.Err()
}
