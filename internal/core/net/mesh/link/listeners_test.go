package link

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	ma "github.com/multiformats/go-multiaddr"
)

func ips(list string) (out []netip.Addr) {
	for text := range strings.FieldsSeq(list) {
		out = append(out, netip.MustParseAddr(text))
	}
	return out
}

func multiaddrs(list string) (out []ma.Multiaddr) {
	for text := range strings.FieldsSeq(list) {
		out = append(out, ma.StringCast(text))
	}
	return out
}

func TestUselessAddressesDisplaceNoRealOne(t *testing.T) {
	machine := []netInterface{{"lo", true, ips("127.0.0.1 ::1")}, {"eth1", false, ips("10.7.0.2")}}
	for i := range MaxAddrs {
		machine = append(machine, netInterface{fmt.Sprintf("br-%d", i), true, ips(fmt.Sprintf("172.%d.0.1", 18+i))})
	}
	machine = append(machine,
		netInterface{"wlan0", true, ips("fe80::1 192.168.1.20 2001:db8::1 2001:db8::2 2001:db8::3")},
		netInterface{"wg0", true, ips("10.8.0.2")})
	bound := multiaddrs("/ip4/0.0.0.0/tcp/7 /ip6/::/tcp/7")
	all := expand(bound, rank(machine, ips("192.168.1.20 2001:db8::2")))
	want := "2001:db8::2 192.168.1.20 2001:db8::1 10.8.0.2 2001:db8::3 10.7.0.2 172.18.0.1 172.19.0.1"
	var got []string
	for _, a := range Fit(all) {
		got = append(got, a[0].Value())
	}
	if strings.Join(got, " ") != want {
		t.Errorf("got %v, want %s", got, want)
	}
	if last := fmt.Sprint(all[len(all)-2:]); last != "[/ip4/127.0.0.1/tcp/7 /ip6/::1/tcp/7]" {
		t.Errorf("the last addresses are %s", last)
	}
}

func TestWildcardYieldsItsOwnFamily(t *testing.T) {
	got := expand(multiaddrs("/ip4/127.0.0.1/tcp/1 /ip6/::/tcp/2"), ips("192.168.1.20 2001:db8::1"))
	if fmt.Sprint(got) != "[/ip6/2001:db8::1/tcp/2 /ip4/127.0.0.1/tcp/1]" {
		t.Errorf("got %v", got)
	}
}

func TestFirstOfEachFamily(t *testing.T) {
	const v4, other4, v6, loopback6 = "/ip4/10.0.0.1/tcp/1 ", "/ip4/10.0.0.2/tcp/1 ", "/ip6/2001:db8::1/tcp/1 ", "/ip6/::1/tcp/1 "
	for list, want := range map[string]string{"": "", v4 + other4 + v6: v4 + v6, v6 + v4 + other4: v6 + v4, v4 + loopback6: v4} {
		if got := FirstOfEachFamily(multiaddrs(list)); fmt.Sprint(got) != fmt.Sprint(multiaddrs(want)) {
			t.Errorf("%s: got %v", list, got)
		}
	}
}
