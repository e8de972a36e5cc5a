package shellcmd

import (
	"time"

	"golang.org/x/sys/unix"
)

func originOf(local string) (Origin, error) {
	var st unix.Statx_t
	// A network file system would otherwise answer from its cache.
	err := unix.Statx(unix.AT_FDCWD, local, unix.AT_STATX_FORCE_SYNC, unix.STATX_INO|unix.STATX_CTIME|unix.STATX_BTIME, &st)
	nanos := func(t unix.StatxTimestamp) int64 { return time.Unix(t.Sec, int64(t.Nsec)).UnixNano() }
	o := Origin{Inode: st.Ino, Changed: nanos(st.Ctime)}
	if st.Mask&unix.STATX_BTIME != 0 {
		o.Born = nanos(st.Btime)
	}
	return o, err
}
