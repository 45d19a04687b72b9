package kit

import (
	"errors"
	"testing"

	"quorate/internal/catalog"
	"quorate/ui/console/i18n"
)

func TestErrorInAFormNamesNoFlag(t *testing.T) {
	const more = " The command line has more options than this form."
	fields := []Field{{Name: "name", Label: "Name"}, AuthorityField}
	cause := errors.New("it exists")
	for _, c := range []struct {
		err  error
		want string
	}{
		{catalog.ChooseAName.Err(cause), "It exists: choose a name with “Name”."},
		{catalog.KeepVolumeAdvice.Err(cause), "It exists." + more},
		{catalog.FreezeFailed.Err(cause), "It exists: check its guest agent." + more},
		{catalog.ImageExists.Err(cause), "It exists: choose another “Name”." + more},
		{catalog.ProxyInvalid.Err(cause), "“proxy”: it exists." + more},
		{errors.New("the CA is unknown: give it with --ca-file"), "The CA is unknown: give it with “Certificate of its CA”."},
		{errors.New(`the value "a --name" of b--name is invalid`), `The value "a --name" of b--name is invalid.`},
		{errors.New("it exists: run `clusterctl vm set a --name b`"), "It exists: run `clusterctl vm set a --name b`."},
		{errors.New("qemu-img: unknown option --bitmaps"), "qemu-img: unknown option --bitmaps."},
	} {
		if got := (Page{Lang: i18n.English}).formError(c.err, fields); got != c.want {
			t.Errorf("a form shows %q as %q, want %q", c.err, got, c.want)
		}
	}
}
