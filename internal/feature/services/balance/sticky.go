package balance

import (
	"crypto/sha256"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/meshnode/meshnode/internal/feature/services/balance/http1"
)

// maxCookieTags bounds the replicas that a cookie names. A browser sends its cookies to all ports of a host
// (RFC 6265, section 8.5), so services of the same name share one, and each must leave the others' replicas in it.
const maxCookieTags = 8

// tag is a short hash, which is the same on every node. It is no secret: a client may choose its replica.
type tag uint64

func tagOf(parts ...string) tag {
	sum := sha256.Sum256([]byte(strings.Join(parts, "\x00")))
	return tag(binary.BigEndian.Uint64(sum[:]))
}

func (t tag) String() string { return strconv.FormatUint(uint64(t), 16) }

// identity is what a balancer knows of a sticky service's client. It is zero for other services.
type identity struct {
	// key stands for the client's address or cookie, and is zero for a new client. Some clients, such as Gradio's,
	// never replace their first cookie. The key keeps them with one replica after their first has gone.
	key      tag
	cookie   string // its name; empty for a client that is known by its address
	replicas []tag  // those that the cookie names, newest first
}

func (c identity) isKnown() bool              { return c.key != 0 }
func (c identity) namesFirst(r *replica) bool { return slices.Index(c.replicas, r.tag) == 0 }

// affinity ranks the replicas for a client by rendezvous hashing, so that all balancers agree.
func (c identity) affinity(r *replica) tag { return tagOf(c.key.String(), r.tag.String()) }

// identifyByAddress identifies the client of a connection that is not balanced by requests.
func (b *Balancer) identifyByAddress(client net.Conn) identity {
	if view, _ := b.service.View(); !view.Sticky {
		return identity{}
	}
	from, isTCP := client.RemoteAddr().(*net.TCPAddr)
	if !isTCP || from.IP.IsLoopback() || from.IP.IsUnspecified() { // every machine has these addresses
		return identity{key: tagOf(b.service.Self().String())}
	}
	return identity{key: tagOf(from.IP.String())}
}

// identifyByCookie identifies the client of a request.
func (b *Balancer) identifyByCookie(request *http1.Message) identity {
	view, _ := b.service.View()
	if !view.Sticky {
		return identity{}
	}

	c := identity{cookie: "meshnode-" + tagOf(view.Name).String()} // an update keeps the name
	value := request.Cookie(c.cookie)
	tags, _, _ := strings.Cut(value, "-")
	for text := range strings.SplitSeq(tags, ".") {
		number, err := strconv.ParseUint(text, 16, 64)
		if err != nil || len(c.replicas) == maxCookieTags {
			break
		}
		c.replicas = append(c.replicas, tag(number))
	}
	if len(c.replicas) > 0 {
		c.key = tagOf(value)
	}
	return c
}

// setCookie makes the replica that has answered the first in the client's cookie, unless it already is. A random
// suffix gives each cookie its own key, so that a client that moves does not take its replica's other clients along.
func (c identity) setCookie(response *http1.Message, r *replica) {
	if c.cookie == "" || c.namesFirst(r) {
		return
	}
	tags := []string{r.tag.String()}
	for _, t := range c.replicas {
		if t != r.tag && len(tags) < maxCookieTags {
			tags = append(tags, t.String())
		}
	}
	value := strings.Join(tags, ".") + "-" + tag(rand.Uint64()).String()
	response.AddField("Set-Cookie", c.cookie+"="+value+"; Path=/; HttpOnly; SameSite=Lax")
}
