// Command sign writes the header of an update file, for `make iso`.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"

	"quorate/cluster"
	"quorate/host/boot/osimage"
)

func main() {
	m := osimage.Manifest{Format: cluster.Format}
	flag.StringVar(&m.ID, "id", "", "the ID that the image's boot.cfg has")
	flag.StringVar(&m.Version, "version", "", "the version of Quorate")
	flag.Int64Var(&m.BuiltMS, "built", 0, "when the packages were downloaded, in milliseconds since 1970")
	key := flag.String("key", "", "the file with the private key")
	flag.Parse()
	if err := sign(flag.Arg(0), m, *key); err != nil {
		fmt.Fprintln(os.Stderr, "sign:", err)
		os.Exit(1)
	}
}

func sign(path string, m osimage.Manifest, keyFile string) error {
	key, err := osimage.ReadPrivateKey(keyFile)
	if err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(osimage.Sign(f, m, key), f.Close())
}
