package tcphost

import (
	"crypto/tls"
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/muxer/yamux"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

type tlsPeer struct {
	sec.SecureTransport
	id peer.ID
}

func newTLSPeer(t *testing.T, security Security) tlsPeer {
	t.Helper()
	key, _, err := crypto.GenerateEd25519Key(nil)
	if err != nil {
		t.Fatal(err)
	}
	id, idErr := peer.IDFromPrivateKey(key)
	transport, err := security(libp2ptls.ID, key, []upgrader.StreamMuxer{{ID: yamux.ID}})
	if err = errors.Join(err, idErr); err != nil {
		t.Fatal(err)
	}
	return tlsPeer{transport, id}
}

// shake runs a handshake in virtual time, where the year is 2000. The dialer expects the peer want.
func shake(t *testing.T, dialer, listener tlsPeer, want peer.ID) (err error) {
	synctest.Test(t, func(t *testing.T) {
		a, b := net.Pipe()
		defer a.Close()
		defer b.Close()
		deadline := time.Now().Add(time.Minute) // an alert blocks while the other side writes too
		if err := errors.Join(a.SetDeadline(deadline), b.SetDeadline(deadline)); err != nil {
			t.Fatal(err)
		}
		var in sec.SecureConn
		accepted := make(chan error)
		go func() {
			var err error
			in, err = listener.SecureInbound(t.Context(), b, "")
			accepted <- err
		}()
		out, dialErr := dialer.SecureOutbound(t.Context(), a, want)
		if err = errors.Join(dialErr, <-accepted); err != nil {
			return
		}
		if in.RemotePeer() != dialer.id || out.RemotePeer() != listener.id || out.ConnState().StreamMultiplexer != yamux.ID {
			t.Errorf("connected %s and %s with %+v", in.RemotePeer(), out.RemotePeer(), out.ConnState())
		}
	})
	return err
}

// TestTLSIgnoresClocks connects peers whose certificates were made decades after the handshake.
func TestTLSIgnoresClocks(t *testing.T) {
	stock := func(id protocol.ID, key crypto.PrivKey, muxers []upgrader.StreamMuxer) (sec.SecureTransport, error) {
		return libp2ptls.New(id, key, muxers)
	}
	for name, c := range map[string]struct {
		dialer, listener Security
		connects         bool
	}{
		"both ours":       {TLS, TLS, true},
		"libp2p's dials":  {stock, TLS, true},
		"libp2p's listen": {TLS, stock, true},
		"both libp2p's":   {stock, stock, false},
	} {
		dialer, listener := newTLSPeer(t, c.dialer), newTLSPeer(t, c.listener)
		if err := shake(t, dialer, listener, listener.id); (err == nil) != c.connects {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestTLSAuthenticates(t *testing.T) {
	a, b, other := newTLSPeer(t, TLS), newTLSPeer(t, TLS), newTLSPeer(t, TLS)
	if err := shake(t, a, b, other.id); !errors.As(err, new(sec.ErrPeerIDMismatch)) {
		t.Errorf("another peer answered: got %v", err)
	}

	// Presenting a peer's certificate is not enough without the certificate's key.
	configOf := func(p tlsPeer) *tls.Config {
		config, _ := p.SecureTransport.(*tlsTransport).identity.ConfigForPeer("")
		return config
	}
	configOf(b).Certificates[0].Certificate[0] = configOf(other).Certificates[0].Certificate[0]
	if shake(t, a, b, other.id) == nil || shake(t, b, a, a.id) == nil {
		t.Error("a copied certificate was accepted")
	}
}
