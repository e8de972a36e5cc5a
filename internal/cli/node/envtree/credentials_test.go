package envtree

import (
	"slices"
	"strings"
	"testing"
)

func TestCredentialsStayBehind(t *testing.T) {
	const login, token = "https://ada:made-up@index.invalid/simple", "https://conda.invalid/t/ab-0123456789abcdef/main"
	const record = "lib/python3.0/site-packages/a-1.dist-info/direct_url.json"
	const omitted, unchanged = "(omitted)", "(unchanged)"
	cases := []struct{ name, text, want string }{
		{"pip.conf", "[global]\nindex-url = " + login, omitted},
		{"pip.ini", "[global]\nindex-url = " + login, omitted},
		{"uv.toml", "[[index]]\nurl = '" + login + "'", omitted},
		{".condarc", "channels:\n  - " + token, omitted},
		{"condarc.d/lab.yml", "channels:\n  - " + login, omitted},
		{"etc/npmrc", "//registry.invalid/:_authToken=made-up", omitted},
		{".config/pip/pip.conf", "index-url = " + login, omitted},
		{".env", "A=1", omitted},
		{".mambarc", "channels:\n  - https://conda.invalid/main", unchanged},
		{"etc/pip.conf", "index-url = https://${LOGIN}@index.invalid", unchanged},
		{"lib/python3.0/site-packages/a/credentials.json", "{}", unchanged},
		{"conda-meta/history", "# cmd: conda install -c " + login + " a\n", "# cmd: conda install -c https://index.invalid/simple a\n"},
		{"conda-meta/a-1-0.json", `{"url":"` + token + `","by":"a@b"}`, `{"url":"https://conda.invalid/main","by":"a@b"}`},
		{"conda-meta/b-1-0.json", `{"url":"https://conda.invalid:8/b?v=1","from":"ssh://git@host.invalid/b@v1"}`, unchanged},
		{record, `{"url": "https://host.invalid/a.whl?token=made-up"}`, `{"url": "https://host.invalid/a.whl"}`},
		{"bin/activate", "export A=1 API_TOKEN=made-up\nB=2", "export A=1 " + withheldAssignment + "\nB=2"},
		{"bin/postactivate", "DB_PASSWORD='$made up'; export DB_PASSWORD", withheldAssignment + "; export DB_PASSWORD"},
		{"etc/conda/activate.d/a.sh", `export DB="postgres://ada:made-up@db.invalid"`, "export " + withheldAssignment},
		{"bin/deactivate", `export PATH="/bin:$PATH" TOKEN="$(cat ~/token)" OLD_TOKEN=$TOKEN KEY= TOKEN_FILE=/a`, unchanged},
		{"bin/tool", "TOKEN=made-up", unchanged},
		{"conda-meta/state", `{"env_vars": {"A": "1", "HF_TOKEN":"made-up"}}`, `{"env_vars": {"A": "1", "HF_TOKEN": "***unset***"}}`},
	}
	root := t.TempDir()
	for _, c := range cases {
		write(t, root, map[string]string{c.name: c.text})
	}

	listing := scan(t, root)
	dir := transfer(t, listing)
	for _, c := range cases {
		content, err := dir.ReadFile(c.name)
		got := string(content)
		switch {
		case err != nil && slices.Contains(listing.Omitted, c.name+" (may hold credentials)"):
			got = omitted
		case got == c.text:
			got = unchanged
		}
		isCleaned := !strings.HasPrefix(c.want, "(")
		if got != c.want || slices.Contains(listing.Cleaned, c.name) != isCleaned {
			t.Errorf("%s: got %q, want %q; cleaned: %q", c.name, got, c.want, listing.Cleaned)
		}
	}
}
