package nat

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	natpmp "github.com/jackpal/go-nat-pmp"
	basichost "github.com/libp2p/go-libp2p/p2p/host/basic"
	ma "github.com/multiformats/go-multiaddr"
)

// fakeLAN is a machine with one listening port, and its router.
type fakeLAN struct {
	mu       sync.Mutex
	own      string    // the machine's IP address
	online   bool      // whether the router answers
	grant    uint32    // seconds granted by NAT-PMP
	expires  time.Time // of the NAT-PMP mapping
	searches int       // for a UPnP router
	open     int       // UPnP managers that are not closed
}

func (l *fakeLAN) with(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (l *fakeLAN) ListenAddresses() []ma.Multiaddr {
	return []ma.Multiaddr{ma.StringCast("/ip4/0.0.0.0/tcp/4001")}
}

func (l *fakeLAN) InterfaceListenAddresses() (addrs []ma.Multiaddr, _ error) {
	l.with(func() { addrs = append(addrs, ma.StringCast("/ip4/"+l.own+"/tcp/4001")) })
	return addrs, nil
}

func (l *fakeLAN) GetExternalAddress() (*natpmp.GetExternalAddressResult, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.online {
		return nil, errors.New("no reply")
	}
	return &natpmp.GetExternalAddressResult{ExternalIPAddress: [4]byte{203, 0, 113, 7}}, nil
}

func (l *fakeLAN) AddPortMapping(_ string, _, external, seconds int) (*natpmp.AddPortMappingResult, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	granted := min(uint32(seconds), l.grant)
	l.expires = time.Now().Add(time.Duration(granted) * time.Second)
	return &natpmp.AddPortMappingResult{MappedExternalPort: uint16(external), PortMappingLifetimeInSeconds: granted}, nil
}

// fakeManager has a mapping if the router was online when it searched.
type fakeManager struct {
	basichost.NATManager
	lan     *fakeLAN
	mapping ma.Multiaddr
}

func (l *fakeLAN) search() basichost.NATManager {
	m := fakeManager{lan: l}
	l.with(func() {
		l.searches++
		l.open++
		if l.online {
			m.mapping = ma.StringCast("/ip4/203.0.113.7/tcp/4001")
		}
	})
	return m
}

func (m fakeManager) GetMapping(ma.Multiaddr) ma.Multiaddr { return m.mapping }
func (m fakeManager) Close() error                         { m.lan.with(func() { m.lan.open-- }); return nil }

func TestPMPHonorsTheGrantedLifetime(t *testing.T) {
	for _, grant := range []uint32{0, 2, 30, 600} {
		synctest.Test(t, func(t *testing.T) {
			lan := &fakeLAN{online: true, grant: grant}
			p := &pmpMapper{net: lan, connect: func() (pmpClient, error) { return lan, nil }, log: slog.New(slog.DiscardHandler)}
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go p.run(ctx)
			for _, online := range []bool{true, false, true} {
				lan.with(func() { lan.online = online })
				var atRouter bool
				for range 2 * pmpLifetime / time.Second {
					time.Sleep(time.Second)
					synctest.Wait()
					before := atRouter
					lan.with(func() { atRouter = time.Now().Before(lan.expires) })
					if announced := len(p.addrs()) > 0; announced != atRouter || online && before && !atRouter {
						t.Fatalf("grant of %d s: announced %t, mapped at the router %t, mapped before %t", grant, announced, atRouter, before)
					}
				}
				if want := online && grant > 0; atRouter != want {
					t.Fatalf("grant of %d s, router online %t: mapped is %t", grant, online, atRouter)
				}
			}
			cancel()
			synctest.Wait()
			if time.Now().Before(lan.expires) {
				t.Error("the mapping outlived the node")
			}
		})
	}
}

func TestUPnPSearchesAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lan := &fakeLAN{own: "192.168.1.2"}
		u := &upnpMapper{net: lan, search: lan.search}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go u.run(ctx)
		searchesDuring := func(d time.Duration, change func()) (n int) {
			lan.with(func() { lan.searches = 0; change() })
			time.Sleep(d)
			synctest.Wait()
			lan.with(func() { n = lan.searches })
			return n
		}
		if n := searchesDuring(time.Hour, func() {}); n < 5 || n > 12 || len(u.addrs()) != 0 {
			t.Errorf("without a router: %d searches in an hour, mapped %v", n, u.addrs())
		}
		if n := searchesDuring(time.Hour, func() { lan.online = true }); n != 1 || len(u.addrs()) != 1 {
			t.Errorf("after the router appeared: %d searches, mapped %v", n, u.addrs())
		}
		if n := searchesDuring(2*upnpPoll, func() { lan.own = "10.0.0.2" }); n != 1 {
			t.Errorf("after moving to another network: %d searches, want 1", n)
		}
		cancel()
		synctest.Wait()
		if lan.open != 0 {
			t.Errorf("%d managers were not closed", lan.open)
		}
	})
}
