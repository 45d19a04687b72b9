package nut

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf8"
)

func TestParseAddress(t *testing.T) {
	for text, want := range map[string]string{
		" Rack-1@NAS ": "Rack-1@nas:3493", "ups@192.0.2.9:0080": "ups@192.0.2.9:80", "ups@[2001:db8::9]": "ups@[2001:db8::9]:3493",
		"": "", "nas": "", "@nas": "", "ups@": "", "ups@nas:0": "", "ups@nas:65536": "", "ups@nas:": "", "ups@2001:db8::9": "",
		"two words@nas": "", "two\nlines@nas": "", "ups@http://nas": "",
	} {
		got, err := ParseAddress(text)
		if (err != nil) != (want == "") || err == nil && got.String() != want {
			t.Errorf("ParseAddress(%q) = %s, %v, want %q", text, got, err, want)
		}
	}
}

func checkAddress(t *testing.T, text string) {
	a, err := ParseAddress(text)
	if err != nil {
		return
	}
	if again, err := ParseAddress(a.String()); err != nil || again != a || strings.ContainsAny(a.String(), " \"\\\r\n") {
		t.Errorf("ParseAddress(%q) = %q, and then %q, %v; want the same single word", text, a, again, err)
	}
}

func checkQuoting(t *testing.T, value string) {
	line := `VAR  ups "` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + `"`
	if got, want := splitWords(line), []string{"VAR", "ups", value}; !slices.Equal(got, want) {
		t.Errorf("splitWords(%q) = %q, want %q", line, got, want)
	}
}

func TestRandomTextsSurviveParsing(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	parts := []string{"a", "B", "7", ":", "[::1]", "@", " ", `"`, `\`, "\n", "я", "\xff", "."}
	for range 5000 {
		text := ""
		for range random.IntN(6) {
			text += parts[random.IntN(len(parts))]
		}
		checkQuoting(t, text)
		checkAddress(t, "ups@"+text)
		checkAddress(t, text+"@nas")
	}
}

const sample = `BEGIN LIST VAR ups
VAR ups battery.charge "87.5"
VAR ups battery.runtime "NaN"
VAR ups ups.id "unclosed
VAR ups ups.model "19\" Rack"
VAR ups ups.status "OB LB"
END LIST VAR ups
`

func FuzzParsers(f *testing.F) {
	f.Add(sample)
	f.Add("ups@[::1]:3493")
	f.Fuzz(func(t *testing.T, text string) {
		checkAddress(t, text)
		checkQuoting(t, text)
		rows, err := list(bufio.NewReadWriter(bufio.NewReader(strings.NewReader(text)), bufio.NewWriter(io.Discard)), "VAR ups")
		if shown := fmt.Sprint(readingOf(rows), err); !utf8.ValidString(shown) {
			t.Errorf("the response %q gives %q, which is not UTF-8", text, shown)
		}
	})
}

// readFrom polls a server that sends a response and closes the connection. Without a response, it hangs.
func readFrom(t *testing.T, response string, timeout time.Duration) (Reading, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if response != "" {
		go func() {
			if conn, err := listener.Accept(); err == nil {
				bufio.NewReader(conn).ReadString('\n')
				io.WriteString(conn, response)
				conn.Close()
			}
		}()
	}
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	return Read(ctx, Address{"ups", listener.Addr().String()})
}

func TestRead(t *testing.T) {
	got, err := readFrom(t, sample, time.Minute)
	if err != nil || fmt.Sprint(got.Status) != "[OB LB]" || got.Model != `19" Rack` || *got.ChargePercent != 87 || got.RuntimeMS != nil {
		t.Errorf("Read = %+v, %v, want the status, the model and the charge of the sample", got, err)
	}
	for response, want := range map[string]string{
		"ERR DATA-STALE\n": "check its cable", "ERR ACCESS-DENIED\n": "admits this node", "ERR UNKNOWN-UPS\n": `no UPS "ups"`,
		"HTTP/1.1 400 Bad Request\r\n": "not in the protocol", strings.TrimSuffix(sample, "END LIST VAR ups\n"): "unexpected EOF",
	} {
		if _, err := readFrom(t, response, time.Minute); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("Read of %q = %v, want an error with %q", response, err, want)
		}
	}
	if _, err := readFrom(t, "", 50*time.Millisecond); !strings.Contains(fmt.Sprint(err), "does not respond") {
		t.Errorf("Read from a server that hangs = %v, want an error that it does not respond", err)
	}
}
