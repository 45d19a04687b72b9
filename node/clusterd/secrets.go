package clusterd

import (
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"quorate/cluster"
	pb "quorate/cluster/clusterpb"
	"quorate/cluster/consensus"
	"quorate/internal/secret"
	"quorate/node/localdb"
)

// sealedLogFormat is the first database format in which every node can decrypt raft's logs.
const sealedLogFormat = 17

// sealing returns the encryption of the log whose commands are applied to db.
func (n *Node) sealing(db *localdb.Database) *consensus.Sealing {
	// A message with one number always marshals.
	notice, _ := proto.Marshal(&pb.State{Cluster: &pb.Cluster{Format: sealedLogFormat}})
	return &consensus.Sealing{
		Own:    n.logKey,
		Notice: notice,
		Readers: func() (readers [][]byte) {
			db.View(func(s *pb.State) { readers = n.logReaders(s) })
			return readers
		},
		ReadersOf: func(snapshot []byte) ([][]byte, error) {
			s, err := membersIn(snapshot)
			return n.logReaders(s), err
		},
	}
}

// logReaders returns the public keys of all nodes, or none while the logs must stay unencrypted.
func (n *Node) logReaders(s *pb.State) [][]byte {
	if cluster.FormatOf(s) < sealedLogFormat {
		return nil
	}
	readers := [][]byte{n.logKey.PublicKey().Bytes()}
	for _, node := range s.Nodes {
		if key := node.Facts.GetLogKey(); len(key) > 0 {
			readers = append(readers, key)
		}
	}
	return readers
}

// membersIn decodes only the cluster and the nodes of a snapshot, because raft's loop waits for it.
func membersIn(snapshot []byte) (*pb.State, error) {
	s := &pb.State{}
	fields := s.ProtoReflect().Descriptor().Fields()
	var wanted []byte
	for len(snapshot) > 0 {
		number, _, size := protowire.ConsumeField(snapshot)
		if size < 0 {
			return s, protowire.ParseError(size)
		}
		if number == fields.ByName("cluster").Number() || number == fields.ByName("nodes").Number() {
			wanted = append(wanted, snapshot[:size]...)
		}
		snapshot = snapshot[size:]
	}
	return s, proto.Unmarshal(wanted, s)
}

// secretsInterval is the minimum time between two searches of the database for secrets.
const secretsInterval = time.Second

// hideSecretsInLog keeps the secrets of the database out of clusterd's log.
func (m *part) hideSecretsInLog() {
	for {
		next := m.db.Next()
		var secrets []string
		m.db.View(func(s *pb.State) { secrets = secret.Values(s) })
		m.n.logFilter.Set(secrets)
		select {
		case <-m.ctx.Done():
			return
		case <-time.After(secretsInterval):
		}
		select {
		case <-m.ctx.Done():
			return
		case <-next:
		}
	}
}
