package san

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"quorate/host/disk/iscsi"
	"quorate/host/files/durable"
	"quorate/internal/bounded"
	"quorate/internal/input/edited"
)

// maxFavourites bounds the targets that a node keeps.
const maxFavourites = 256

// favourite is a saved target, as stored in san.yaml.
type favourite struct {
	Portal string `yaml:"portal"`
	Target string `yaml:"target"`
	CHAP   secret `yaml:"chap,omitempty"`
}

type secret struct {
	User         string `yaml:"user,omitempty"`
	Password     string `yaml:"password,omitempty"`
	PeerUser     string `yaml:"peer_user,omitempty"`
	PeerPassword string `yaml:"peer_password,omitempty"`
}

func (c secret) chap() iscsi.CHAP  { return iscsi.CHAP(c) }
func chapFile(c iscsi.CHAP) secret { return secret(c) }

type file struct {
	Favourites []favourite `yaml:"favourites"`
}

func (s *San) favouritesPath() string { return filepath.Join(s.opt.StateDir, "san.yaml") }

func (s *San) favourites() []favourite {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.mu.favourites)
}

// keep adds favourites, or replaces those of the same portal and target.
func (s *San) keep(add []favourite) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := slices.Clone(s.mu.favourites)
	for _, f := range add {
		same := func(g favourite) bool { return g.Portal == f.Portal && iscsi.SameName(g.Target, f.Target) }
		if i := slices.IndexFunc(next, same); i >= 0 {
			next[i] = f
		} else {
			next = append(next, f)
		}
	}
	if len(next) > maxFavourites {
		return fmt.Errorf("cannot keep %d targets: the limit is %d; log out of some", len(next), maxFavourites)
	}
	return s.storeLocked(next)
}

func (s *San) forget(target string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := slices.DeleteFunc(slices.Clone(s.mu.favourites), func(f favourite) bool { return iscsi.SameName(f.Target, target) })
	if len(next) == len(s.mu.favourites) {
		var known []string
		for _, f := range next {
			known = append(known, f.Target)
		}
		return fmt.Errorf("log out of %s: %w; this node keeps %s", target, ErrNotFound, orNone(known))
	}
	return s.storeLocked(next)
}

func (s *San) forgetPortal(portal string) (targets []string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	var next []favourite
	for _, f := range s.mu.favourites {
		// The file may have been edited, and then lack the port.
		if stored, _ := iscsi.ReadPortal(f.Portal); stored == portal {
			targets = append(targets, f.Target)
		} else {
			next = append(next, f)
		}
	}
	if len(targets) == 0 {
		return nil, fmt.Errorf("log out of %s: %w", portal, ErrNotFound)
	}
	return targets, s.storeLocked(next)
}

func (s *San) storeLocked(next []favourite) error {
	text, err := yaml.Marshal(file{next})
	if err != nil {
		return fmt.Errorf("save the list of targets: %w", err)
	}
	if err := writeFile(s.favouritesPath(), text, 0o600); err != nil {
		return err
	}
	s.mu.favourites = next
	return nil
}

func readFavourites(path string) ([]favourite, error) {
	text, err := bounded.ReadFile(path, bounded.Settings)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the list of targets: %w", err)
	}
	var f file
	if err := edited.Strict(text, &f); err != nil {
		return nil, fmt.Errorf("read the list of targets: %s: %w; correct the file, or remove it and log in again", path, err)
	}
	for _, k := range f.Favourites {
		o := iscsi.Options{Portal: k.Portal, Target: k.Target, InitiatorName: "iqn.check", CHAP: k.CHAP.chap()}
		err := o.EnsureDefaults()
		if err = errors.Join(err, o.Validate()); err != nil || k.Target == "" {
			return nil, fmt.Errorf("read the list of targets: %s: target %q: %w; correct the file, or remove it and log in again",
				path, k.Target, err)
		}
	}
	return f.Favourites, nil
}

// writeFile replaces a file durably, and creates its directory.
func writeFile(path string, text []byte, mode os.FileMode) error {
	err := os.MkdirAll(filepath.Dir(path), 0o700)
	if err == nil {
		err = durable.Write(path, text, mode)
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// sanitizeHost converts a host name to a form that is valid in an initiator name.
func sanitizeHost(host string) string {
	host = strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '-' || r == '.' {
			return r
		}
		return '-'
	}, strings.ToLower(host))
	return host[:min(len(host), 64)]
}
