package tcphost

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/sec"
	"github.com/libp2p/go-libp2p/p2p/net/upgrader"
	libp2ptls "github.com/libp2p/go-libp2p/p2p/security/tls"
)

// noMuxer is the ALPN value of a libp2p peer that does not choose its muxer during the handshake.
const noMuxer = "libp2p"

// TLS returns a transport that speaks libp2p's TLS, but does not depend on clocks.
//
// libp2p's own transport makes a certificate that begins an hour ago, and checks the peer's dates, so
// two clocks that differ by more cannot connect. The dates prove nothing, because each peer signs its
// own certificate. The identity comes from an extension that the peer's key has signed.
func TLS(id protocol.ID, key crypto.PrivKey, muxers []upgrader.StreamMuxer) (sec.SecureTransport, error) {
	self, err := peer.IDFromPrivateKey(key)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{Subject: pkix.Name{CommonName: self.String()}}
	makeTimeless(template)
	identity, err := libp2ptls.NewIdentity(key, libp2ptls.WithCertTemplate(template))
	if err != nil {
		return nil, err
	}
	t := &tlsTransport{id: id, self: self, identity: identity}
	for _, m := range muxers {
		t.protos = append(t.protos, string(m.ID))
	}
	t.protos = append(t.protos, noMuxer)
	return t, nil
}

// makeTimeless gives a certificate dates that are valid at any time.
func makeTimeless(c *x509.Certificate) {
	c.NotBefore = time.Unix(0, 0)
	c.NotAfter = time.Date(9999, 12, 31, 23, 59, 59, 0, time.UTC)
}

type tlsTransport struct {
	id       protocol.ID
	self     peer.ID
	identity *libp2ptls.Identity
	protos   []string // for ALPN, in order of preference
}

func (t *tlsTransport) ID() protocol.ID { return t.id }

// SecureInbound accepts any peer if p is empty.
func (t *tlsTransport) SecureInbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, raw, p, tls.Server)
}

func (t *tlsTransport) SecureOutbound(ctx context.Context, raw net.Conn, p peer.ID) (sec.SecureConn, error) {
	return t.secure(ctx, raw, p, tls.Client)
}

func (t *tlsTransport) secure(ctx context.Context, raw net.Conn, p peer.ID, side func(net.Conn, *tls.Config) *tls.Conn) (sec.SecureConn, error) {
	c := &tlsConn{self: t.self}
	config, _ := t.identity.ConfigForPeer(p) // the channel belongs to the check that is replaced here
	config.NextProtos, config.VerifyPeerCertificate = t.protos, nil
	config.VerifyConnection = func(s tls.ConnectionState) error { return c.identify(s.PeerCertificates, p) }
	c.Conn = side(raw, config)
	if err := c.HandshakeContext(ctx); err != nil {
		_ = raw.Close()
		return nil, err
	}
	return c, nil
}

type tlsConn struct {
	*tls.Conn
	self, remote peer.ID
	remoteKey    crypto.PubKey
}

// identify verifies the peer's certificate as libp2p does, apart from its dates. Unless want is
// empty, the certificate must belong to that peer.
func (c *tlsConn) identify(chain []*x509.Certificate, want peer.ID) (err error) {
	if len(chain) != 1 {
		return fmt.Errorf("the peer presented %d certificates instead of one", len(chain))
	}
	cert, err := x509.ParseCertificate(chain[0].Raw) // package tls shares its copy between connections
	if err != nil {
		return err
	}
	makeTimeless(cert)
	if c.remoteKey, err = libp2ptls.PubKeyFromCertChain([]*x509.Certificate{cert}); err != nil {
		return err
	}
	if c.remote, err = peer.IDFromPublicKey(c.remoteKey); err != nil {
		return err
	}
	if want != "" && c.remote != want {
		return sec.ErrPeerIDMismatch{Expected: want, Actual: c.remote}
	}
	return nil
}

func (c *tlsConn) LocalPeer() peer.ID             { return c.self }
func (c *tlsConn) RemotePeer() peer.ID            { return c.remote }
func (c *tlsConn) RemotePublicKey() crypto.PubKey { return c.remoteKey }

func (c *tlsConn) ConnState() network.ConnectionState {
	muxer := c.ConnectionState().NegotiatedProtocol
	if muxer == noMuxer {
		muxer = ""
	}
	return network.ConnectionState{StreamMultiplexer: protocol.ID(muxer), UsedEarlyMuxerNegotiation: muxer != ""}
}
