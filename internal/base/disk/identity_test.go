package disk

import "testing"

func TestIdentity(t *testing.T) {
	const mounts = `1 0 8:1 / / rw - ext4 /dev/sda1 rw
2 1 8:17 / /data rw shared:1 - ext4 /dev/sdb1 rw
3 1 8:1 /srv /my\040disk rw - ext4 /dev/sda1 rw
4 1 0:50 / /users/ada rw - nfs4 nas:/users/ada rw
5 1 0:51 / /users/bob rw - nfs4 nas:/users/bob rw
`
	for _, c := range []struct {
		a, kernel, b string
		same         bool
	}{
		{"/var/a", "one", "/var/b", true},
		{"/var/a", "two", "/var/a", false},
		{"/var/a", "one", "/data", false},
		{"/var/a", "one", "/database", true},
		{"/var/a", "one", "/my disk/a", true},
		{"/users/ada/a", "two", "/users/bob/b", true},
		{"/users/ada/a", "one", "/users/eve", false},
	} {
		if a, b := identityIn(mounts, "one", c.a), identityIn(mounts, c.kernel, c.b); a == 0 || (a == b) != c.same {
			t.Errorf("%+v: got %x and %x", c, a, b)
		}
	}
}
