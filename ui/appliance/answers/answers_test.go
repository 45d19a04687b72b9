package answers

import (
	"fmt"
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"pgregory.net/rapid"

	"quorate/host/boot/drives"
	"quorate/ui/appliance/setup"
)

const withoutPassword = "name: node1\ndisks: sda, sdb\naddress: 10.0.0.11/24\nvlan: 020\nerase-data: Yes\n"

func TestSpellingDoesNotChangeTheAnswers(t *testing.T) {
	encodings := []encoding.Encoding{
		unicode.UTF8, unicode.UTF8BOM, unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), unicode.UTF16(unicode.BigEndian, unicode.UseBOM),
	}
	rapid.Check(t, func(t *rapid.T) {
		pick := func(all ...string) string { return rapid.SampledFrom(all).Draw(t, "spelling") }
		want := File{
			Name: "node1", Keyboard: "us", Disks: []string{"sda", "sdb"}, EraseData: true,
			Network:  setup.Network{Address: "10.0.0.11/24", VLAN: "20"},
			Password: rapid.StringMatching(`[!$%&(-~ä€][!#-&(-~ä€]{7,20}`).Draw(t, "password"),
		}
		text := ""
		for _, line := range rapid.Permutation(strings.Split(withoutPassword+"password: "+want.Password, "\n")).Draw(t, "lines") {
			key, value, _ := strings.Cut(line, ": ")
			text += pick("", "\t", "# note\n") + pick(key, strings.ToUpper(key), strings.ReplaceAll(key, "-", "_"))
			text += pick(":", " = ", ":\u00a0") + fmt.Sprintf(pick("%s", `"%s"`, "'%s' # note", "“%s”"), value) + pick("\n", " \r\n\r\n", "\r")
		}
		data, _ := rapid.SampledFrom(encodings).Draw(t, "encoding").NewEncoder().Bytes([]byte(text))
		if got, err := Parse(data); err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("Parse(%q) = %+v, %v", text, got, err)
		}
	})
}

func TestErrorsNameTheLineButNotThePassword(t *testing.T) {
	for rest, want := range map[string]string{
		"":                                "password: it is missing",
		"password: sesame":                "line 6: password: the password is too short",
		"password sesame: open":           "line 6: this is not a setting",
		"pasword: sesame123":              "did you mean password?",
		"password: sesame123 #1":          "enclose it",
		"password: sesame12\xe4":          "save the file as UTF-8",
		"password-hash: sesame123":        "openssl passwd",
		"name: node2":                     "already set in line 1",
		"allow-lun: perhaps":              "write yes or no",
		"keyboard: ../x":                  "there is no keyboard",
		"url: http://a:sesame@web.test/":  "cannot be combined",
		strings.Repeat("sesame", MaxSize): "larger than",
		"# \xe4\ndns:\n - 10.0.0.2\n - 10.0.0.3\npassword-hash: $6$salt$" + strings.Repeat("a", 86): "<nil>",
	} {
		_, err := Parse([]byte(withoutPassword + rest))
		if got := fmt.Sprint(err); !strings.Contains(got, want) || strings.Contains(got, "sesame") {
			t.Errorf("%.50q: got %q, want %q", rest, got, want)
		}
	}
}

func TestNoDiskIsErasedWithoutConsent(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rarely := func() bool { return rapid.IntRange(0, 3).Draw(t, "flag") == 3 }
		var all []drives.Drive
		for _, path := range []string{"/dev/sda", "/dev/sdb", "/dev/sdc"} {
			d := drives.Drive{Path: path, Size: 1e12, SAN: rarely(), OfCluster: rarely()}
			if rarely() {
				d.Contents = []string{"NTFS"}
			}
			all = append(all, d)
		}
		names := rapid.SliceOfN(rapid.SampledFrom([]string{auto, "sda", "sdb"}), 1, 2).Draw(t, "names")
		f := File{Disks: names, EraseData: rarely(), AllowLUN: rarely()}
		chosen, err := f.ChooseDisks(all)
		for _, d := range chosen {
			lacksConsent := d.SAN && !f.AllowLUN || d.Contents != nil && !f.EraseData || names[0] == auto && (d.SAN || d.Contents != nil)
			if err == nil && (d.OfCluster || lacksConsent) {
				t.Fatalf("%+v erases %#v", f, d)
			}
		}
	})
}

func TestManualHasAValidExampleAndAllKeys(t *testing.T) {
	manual, _ := os.ReadFile("../../../docs/start/appliance.md")
	if _, err := Parse(regexp.MustCompile(`(?m)^    name: .*\n(    .*\n)+`).Find(manual)); err != nil {
		t.Error(err)
	}
	for _, key := range keys {
		if !strings.Contains(string(manual), "`"+key+"`") {
			t.Errorf("the manual lacks %s", key)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(withoutPassword + "password: 'open sesame'\ngateway: 10.0.0.1\ndns: [10.0.0.2]"))
	f.Add([]byte("url: http://web.test/{mac}"))
	harmless := regexp.MustCompile(`^[\w .,/-]+$`)
	f.Fuzz(func(t *testing.T, data []byte) {
		file, err := Parse(data)
		if err != nil || file.URL != "" {
			return
		}
		again, faults := file.Network.Normalize()
		isComplete := len(file.Disks) > 0 && file.Password+file.PasswordHash != ""
		if !isComplete || faults != nil || again != file.Network || !harmless.MatchString(file.Name+file.Keyboard+again.String()) {
			t.Fatalf("accepted %+v", file)
		}
	})
}
