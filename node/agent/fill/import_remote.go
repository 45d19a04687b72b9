package fill

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	"quorate/cluster/api/apipb"
	pb "quorate/cluster/clusterpb"
	"quorate/internal/catalog"
	"quorate/internal/rpcerr"
	"quorate/node/agent/sourcemount"
	"quorate/node/localdb"
	"quorate/protection"
)

// The files of an import may be on one node only, and its VM on another. That one then reads them by ImportRead.

// RemoteRead is ImportRead of another node.
type RemoteRead func(context.Context, *connect.Request[apipb.ImportReadRequest]) (*connect.Response[apipb.ImportReadResponse], error)

// openImport prefers the node that began the import. If that is away, this node may have the same files under the same names.
func (w Worker) openImport(ctx context.Context, machine string, from *pb.ImportSource) (images, error) {
	if from.Node == 0 || from.Node == w.Node {
		return openImportFiles(ctx, w.Mounts, from)
	}
	remote, err := w.connect(ctx, machine, from)
	if err == nil {
		return remote, nil
	}
	if !slices.ContainsFunc(slices.Collect(maps.Values(from.Images)), (*pb.ImportImage).GetDevice) {
		if files, localErr := openImportFiles(ctx, w.Mounts, from); localErr == nil {
			return files, nil
		}
	}
	return nil, err
}

func (w Worker) connect(ctx context.Context, machine string, from *pb.ImportSource) (_ *remoteFiles, err error) {
	r, up := &remoteFiles{machine: machine, node: "a removed node"}, false
	w.DB.View(func(s *pb.State) {
		if n := s.Nodes[from.Node]; n != nil {
			r.node, up = n.Name, cluster.Responds(n)
		}
	})
	if !up {
		return nil, catalog.ImportReaderDown.Err(r.node)
	}
	if r.call, r.done, err = w.ReadFrom(from.Node); err != nil {
		return nil, err
	}
	if _, err := r.extents(ctx, slices.Min(slices.Collect(maps.Keys(from.Images))), 0, 0); err != nil {
		r.done()
		return nil, err
	}
	return r, nil
}

// remoteFiles implements images.
type remoteFiles struct {
	machine, node string
	call          RemoteRead
	done          func()
}

func (r *remoteFiles) request(ctx context.Context, q *apipb.ImportReadRequest) (*apipb.ImportReadResponse, error) {
	q.Machine = r.machine
	res, err := r.call(ctx, connect.NewRequest(q))
	if coded, is := errors.AsType[*connect.Error](err); is {
		err = rpcerr.TextOf(coded).Err()
	}
	if err != nil {
		return nil, catalog.OnNodeWithCause.Err(r.node, err)
	}
	return res.Msg, nil
}

func (r *remoteFiles) read(ctx context.Context, name string, offset, length int64) (data []byte, _ error) {
	for at := offset; at < offset+length; at += chunkSize {
		want := min(chunkSize, offset+length-at)
		res, err := r.request(ctx, &apipb.ImportReadRequest{Disk: name, Offset: at, Length: want})
		if err != nil {
			return nil, err
		} else if res.Zeros {
			res.Content = make([]byte, want)
		} else if int64(len(res.Content)) != want {
			return nil, catalog.ImportShortRead.Err(r.node, len(res.Content), want)
		}
		data = append(data, res.Content...)
	}
	return data, nil
}

func (r *remoteFiles) extents(ctx context.Context, name string, offset, length int64) (list []protection.Extent, _ error) {
	res, err := r.request(ctx, &apipb.ImportReadRequest{Disk: name, Offset: offset, Length: length, Map: true})
	for pairs := res.GetExtents(); len(pairs) >= 2; pairs = pairs[2:] {
		list = append(list, protection.Extent{Offset: pairs[0], Length: pairs[1]})
	}
	return list, err
}

func (r *remoteFiles) close() { r.done() }

// idleImport is how long the files of an import stay open after another node's last request.
const idleImport = 30 * time.Second

// Imports serves this node's files to the nodes that run their VMs. The zero value is ready to use.
type Imports struct {
	mu   sync.Mutex
	open map[string]*servedImport // by VM
}

type servedImport struct {
	source
	from  *pb.ImportSource
	users int // guarded by Imports.mu, like used
	used  time.Time
}

// Read implements ImportRead on the node with this ID. The database says which files it may read.
func (i *Imports) Read(ctx context.Context, db *localdb.Database, node uint64, q *apipb.ImportReadRequest) (
	res *apipb.ImportReadResponse, err error,
) {
	var from *pb.ImportSource
	db.View(func(s *pb.State) {
		from = proto.CloneOf(s.Groups[q.Machine].GetCheckpoints().GetFill().GetSource().GetImport())
	})
	switch {
	case from.GetNode() != node:
		return nil, rpcerr.Refused(catalog.NotImportedFromHere.Err(q.Machine))
	case q.Offset < 0 || q.Offset > protection.MaxDiskSize || q.Length < 0 || q.Length > mapSize || q.Length > chunkSize && !q.Map:
		return nil, rpcerr.Invalid(catalog.ImportReadTooLarge.Err(q.Length, q.Offset))
	}
	served := i.acquire(q.Machine, from)
	defer i.release(served)
	res = new(apipb.ImportReadResponse)
	if !q.Map {
		if res.Content, err = served.read(ctx, q.Disk, q.Offset, q.Length); err == nil && isZero(res.Content) {
			res.Content, res.Zeros = nil, true
		}
		return res, err
	}
	list, err := served.mapRange(ctx, q.Disk, q.Offset, q.Length)
	for _, e := range list {
		res.Extents = append(res.Extents, e.Offset, e.Length)
	}
	return res, err
}

func (i *Imports) acquire(machine string, from *pb.ImportSource) *servedImport {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.open == nil {
		i.open = map[string]*servedImport{}
	}
	served := i.open[machine]
	if served == nil || !proto.Equal(served.from, from) {
		served = &servedImport{from: from}
		served.stall = Stall
		// No node serves the files of a source of VMs, because each mounts that itself.
		served.open = func(ctx context.Context) (images, error) { return openImportFiles(ctx, sourcemount.Node{}, from) }
		i.open[machine] = served
		go i.closeWhenIdle(machine, served)
	}
	served.users++
	return served
}

func (i *Imports) release(served *servedImport) {
	i.mu.Lock()
	defer i.mu.Unlock()
	served.users, served.used = served.users-1, time.Now()
}

func (i *Imports) closeWhenIdle(machine string, served *servedImport) {
	for idle := false; !idle; {
		time.Sleep(idleImport)
		i.mu.Lock()
		if idle = served.users == 0 && time.Since(served.used) >= idleImport; idle && i.open[machine] == served {
			delete(i.open, machine)
		}
		i.mu.Unlock()
	}
	served.drop(nil)
}
