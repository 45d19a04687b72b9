package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"

	"quorate/migration"
	"quorate/migration/agent"
	"quorate/migration/migrationpb"
	"quorate/resources/vm"
)

// agents migrates the guest as the product does, over TLS on the loopback, with an immediate switchover
// commit.
func agents(trust bool, how migration.Carriage) func(context.Context, *bench) (figures, error) {
	return func(ctx context.Context, b *bench) (figures, error) {
		l, err := tls.Listen("tcp", "127.0.0.1:0", b.tls)
		if err != nil {
			return figures{}, err
		}
		var target *vm.Machine
		arrived := make(chan migration.TargetOutcome, 1)
		server, err := agent.NewServer(agent.ServerConfig{
			Prepare: func(ctx context.Context, _ *migrationpb.Offer) (agent.QEMU, error) {
				m, err := b.hosts[1-b.at].StartIncoming(ctx, b.settings, b.folder)
				if err != nil {
					return nil, err
				}
				target = m
				return m, b.follow(ctx, m)
			},
			Owner: func(context.Context, string, *migrationpb.Offer) (migration.Owner, error) {
				return migration.OwnerPeer, nil
			},
			Renounce: func(context.Context, string, *migrationpb.Offer) error {
				return errors.New("the benchmark's source node never becomes unresponsive")
			},
			Finished: func(_ *migrationpb.Offer, o migration.TargetOutcome, _ string) { arrived <- o },
		})
		if err != nil {
			return figures{}, err
		}
		var wg sync.WaitGroup
		wg.Go(func() { serve(l, server, &wg) })
		defer func() {
			_ = l.Close() // stops serve
			server.Close()
			wg.Wait()
		}()
		var f figures
		var spent error
		base, err := used(strconv.Itoa(b.machine.PID()))
		if err != nil {
			return figures{}, err
		}
		s, err := agent.NewSource(agent.SourceConfig{
			ID: "bench", Offer: &migrationpb.Offer{Vm: "guest"}, Machine: b.machine, TrustQEMU: trust, Carriage: how,
			Dial: func(ctx context.Context) (net.Conn, error) {
				d := tls.Dialer{Config: b.tls}
				return d.DialContext(ctx, "tcp", l.Addr().String())
			},
			Switch: func(ctx context.Context) (migration.Answer, error) {
				var err error
				f.cpu, err = used(strconv.Itoa(b.machine.PID()))
				spent = err
				return migration.AnswerCommitted, nil
			},
		})
		if err != nil {
			return figures{}, err
		}
		r := s.Run(ctx)
		if r.Outcome != migration.Moved {
			return figures{}, fmt.Errorf("the migration ended as %v: %s", r.Outcome, r.Reason)
		}
		<-arrived
		b.arrived(target)
		there, err := used(strconv.Itoa(target.PID()))
		f.total = r.Total
		f.pause = r.Pause
		f.bytes = r.Bytes
		f.cpu = f.cpu - base + there
		return f, errors.Join(spent, err)
	}
}

func serve(l net.Listener, s *agent.Server, wg *sync.WaitGroup) {
	for {
		c, err := l.Accept()
		if err != nil {
			return
		}
		wg.Go(func() { s.Accept(c) })
	}
}
