// Package nodedtest provides fakes of noded, each of which implements a part of its API.
//
// It is used only by tests.
package nodedtest

import (
	"context"
	"errors"

	"connectrpc.com/connect"

	"quorate/node/noded/keeperpb"
	"quorate/node/noded/keeperpb/keeperpbconnect"
)

// Silent is a fake noded that is unavailable.
type Silent struct {
	keeperpbconnect.KeeperServiceClient
}

// Status implements keeperpbconnect.KeeperServiceClient.
func (Silent) Status(context.Context, *connect.Request[keeperpb.StatusRequest]) (*connect.Response[keeperpb.StatusResponse], error) {
	return nil, connect.NewError(connect.CodeUnavailable, errors.New("noded is not running"))
}

// LUN is a fake noded that has one LUN, and exposes it as a file.
type LUN struct {
	Silent
	File   string
	Refuse error // returned by AttachDisk
	Asked  *keeperpb.AttachDiskRequest
	Disk   *keeperpb.DiskStatus
	Forced bool
}

// Status implements keeperpbconnect.KeeperServiceClient.
func (k *LUN) Status(context.Context, *connect.Request[keeperpb.StatusRequest]) (*connect.Response[keeperpb.StatusResponse], error) {
	st := &keeperpb.StatusResponse{}
	if k.Disk != nil {
		st.Disks = append(st.Disks, k.Disk)
	}
	return connect.NewResponse(st), nil
}

// AttachDisk implements keeperpbconnect.KeeperServiceClient.
func (k *LUN) AttachDisk(
	_ context.Context, r *connect.Request[keeperpb.AttachDiskRequest],
) (*connect.Response[keeperpb.AttachDiskResponse], error) {
	k.Asked = r.Msg
	if k.Refuse != nil {
		return nil, k.Refuse
	}
	k.Disk = &keeperpb.DiskStatus{Name: r.Msg.Name, Path: k.File}
	return connect.NewResponse(&keeperpb.AttachDiskResponse{Path: k.File}), nil
}

// DetachDisk implements keeperpbconnect.KeeperServiceClient.
func (k *LUN) DetachDisk(
	_ context.Context, r *connect.Request[keeperpb.DetachDiskRequest],
) (*connect.Response[keeperpb.DetachDiskResponse], error) {
	k.Disk, k.Forced = nil, r.Msg.Force
	return connect.NewResponse(&keeperpb.DetachDiskResponse{}), nil
}
