package changes

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"quorate/resources"
	"quorate/resources/vm"
	"quorate/resources/vm/firmware"
	"quorate/test/kit/skip"
)

func setHardware(t *testing.T, folder string, c Hardware) (vm.Settings, error) {
	t.Helper()
	if !slices.Contains(vm.Emulates(), resources.HardwareSecureBoot) {
		t.Skip(vm.ErrNoFirmware)
	}
	_, err := Run(t.Context(), nil, folder, nil, Set{Hardware: c}, func(_, _ vm.Settings) error { return nil })
	s, loadErr := vm.Load(folder)
	if loadErr != nil {
		t.Fatal(loadErr)
	}
	return s, err
}

func TestFirmwareIsChangedThereAndBack(t *testing.T) {
	skip.IfShort(t)
	folder := written(t, byHand)
	variables := func() []byte { text, _ := os.ReadFile(filepath.Join(folder, "firmware.fd")); return text }
	if s, err := setHardware(t, folder, Hardware{Firmware: new("UEFI")}); err != nil || len(s.Disks) != 3 || len(variables()) == 0 {
		t.Fatalf("after the change to UEFI: disks %v, %d bytes of variables, error %v", s.Disks, len(variables()), err)
	}
	s, err := setHardware(t, folder, Hardware{SecureBoot: new(true), TPM: new(true)})
	if has, _ := firmware.CertificatesIn(variables()); err != nil || !s.SecureBoot || !s.TPM || len(has.DB) == 0 {
		t.Fatalf("after switching Secure Boot on: %+v, certificates %v, error %v", s, has, err)
	}
	before := variables()
	if s, err = setHardware(t, folder, Hardware{Firmware: new("bios")}); err != nil || s.SecureBoot || len(s.Disks) != 2 {
		t.Fatalf("after the change to the BIOS: %+v, error %v; want no Secure Boot and two disks", s, err)
	}
	_, err = setHardware(t, folder, Hardware{Firmware: new("uefi"), SecureBoot: new(true)})
	if err != nil || !bytes.Equal(variables(), before) {
		t.Errorf("after the way back: error %v; want the former variables", err)
	}
	if text, _ := vm.ReadSettings(folder); !strings.Contains(string(text), "# the data") {
		t.Errorf("the comments are lost:\n%s", text)
	}
}

func TestRefusedHardwareChangesNothing(t *testing.T) {
	skip.IfShort(t)
	folder := written(t, byHand)
	if err := os.WriteFile(filepath.Join(folder, "firmware.fd"), []byte("damaged"), 0o640); err != nil {
		t.Fatal(err)
	}
	for want, c := range map[string]Hardware{
		"--firmware uefi --secure-boot": {SecureBoot: new(true)},
		"no Secure Boot":                {UpdateCertificates: true},
		"neither bios nor uefi":         {Firmware: new("coreboot")},
		"did you mean never":            {Freeze: new("nevr")},
		"freeze_every 1s":               {FreezeEvery: new(time.Second)},
		"Move the file away":            {Firmware: new("uefi"), TPM: new(true)},
	} {
		_, err := setHardware(t, folder, c)
		if text, _ := vm.ReadSettings(folder); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), want) || string(text) != byHand {
			t.Errorf("error %v, want a refusal with %q and the same settings:\n%s", err, want, text)
		}
	}
}

func TestRunningVMKeepsItsHardware(t *testing.T) {
	s, err := vm.Load(written(t, byHand))
	if err != nil {
		t.Fatal(err)
	}
	running := s.ForBoot()
	if _, err := With(s, Set{Hardware: Hardware{TPM: new(true)}}, &running); err == nil || !strings.Contains(err.Error(), "vm stop web1") {
		t.Errorf("adding a TPM to a running VM: %v, want the advice to stop it", err)
	}
	change := Hardware{UpgradeDevices: true, Freeze: new("never"), Firmware: new("bios"), Clock: new("utc")}
	next, err := With(s, Set{Hardware: change}, &running)
	waits := Differences(running, next)
	if err != nil || len(waits) != 2 || waits[0].Setting != "generation_id" || waits[1].Setting != "tablet" {
		t.Errorf("pending changes = %v, error %v; want the generation ID and the tablet", waits, err)
	}
	if again, err := With(next, Set{Hardware: Hardware{UpgradeDevices: true}}, nil); err != nil || again.GenerationID != next.GenerationID {
		t.Errorf("a second upgrade changed the generation ID from %s to %s, error %v", next.GenerationID, again.GenerationID, err)
	}
}

func TestFirstNICSuitsTheSystem(t *testing.T) {
	for system, want := range map[string]string{"windows": vm.E1000E, "linux": vm.VirtIO} {
		s := vm.Settings{OS: system}
		if err := (AddCard{Network: "br0"}).apply(&s, nil); err != nil || s.Networks[0].Model != want {
			t.Errorf("AddCard for %s = %+v, %v; want %s", system, s.Networks, err, want)
		}
	}
}
