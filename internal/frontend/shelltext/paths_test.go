package shelltext

import (
	"strings"
	"testing"
)

func TestPaths(t *testing.T) {
	c := Context{
		Lookup: func(name string) (string, bool) {
			value, known := map[string]string{"WORK": "/lab", "1": "arg"}[name]
			return value, known
		},
		Read: func(path string) string {
			return map[string]string{"conf": "B=/base; : $B", "inner.sh": "cd /in; wc x $1", "loop": ". loop"}[path]
		},
	}
	for code, want := range map[string]string{
		`wc a "b c" <d >e; echo f # g`:                   "a,b c,d,>e",
		`D=/data; N=x; wc $D/$N.txt "${D}/$i" $i/y`:      "/data/x.txt,/data/*",
		`wc ~/a $HOME/b $WORK/c $1 ${2:-d}`:              "~/a,~/b,/lab/c,arg,d",
		`cd sub; wc a $SLURM_SUBMIT_DIR/b $PWD/c`:        "sub,sub/a,b,sub/c",
		`(cd /x; wc a); wc b; cd $T; wc c /d`:            "/x,/x/a,b,/d",
		`tool --in=a -o b --outdir c key=/d; ./run e`:    "a,>b,>c,/d,run,e",
		`mkdir -p a; cp -r b c; git log`:                 "+a,b,>c,.git",
		`export MODEL=/m; for f in in/*; do wc $f; done`: "/m,in/*",
		`. conf; wc $B/a; bash inner.sh; wc b`:           "conf,/base/a,inner.sh,/in,/in/x,b",
		`rsync --exclude a --exclude=b c d`:              "c,>d",
		`. loop`:                                         strings.Repeat("loop,", maxIncluded) + "loop",
	} {
		var got []string
		for _, m := range Parse(code).Paths(c) {
			if m.Path != "/base" {
				got = append(got, map[Use]string{Writes: ">", MakesDir: "+"}[m.Use]+m.Path)
			}
		}
		if strings.Join(got, ",") != want {
			t.Errorf("%s: got %q; want %s", code, got, want)
		}
	}
}
