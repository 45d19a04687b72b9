//go:build !cgo

package iscsi

import (
	"context"
	"errors"

	"quorate/host/disk"
)

var errNoCgo = errors.New("this program was built without cgo and has no iSCSI initiator: build it with CGO_ENABLED=1 and libiscsi-dev, " +
	"or log in with the kernel's initiator and use the LUN's path in /dev/disk/by-id")

// Open returns an error: there is no initiator without cgo.
func Open(context.Context, Options) (disk.LUN, error) { return nil, errNoCgo }

// Discover returns an error: there is no initiator without cgo.
func Discover(context.Context, string, Options) ([]Target, error) { return nil, errNoCgo }

// List returns an error: there is no initiator without cgo.
func List(context.Context, Options) ([]disk.Info, error) { return nil, errNoCgo }

// CheckLogin returns an error: there is no initiator without cgo.
func CheckLogin(context.Context, Options) error { return errNoCgo }
