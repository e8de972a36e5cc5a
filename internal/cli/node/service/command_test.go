package service

import (
	"slices"
	"strings"
	"testing"
)

func TestProxyIsCopiedWithoutCredentials(t *testing.T) {
	for _, name := range proxyVariables {
		t.Setenv(name, "")
	}
	t.Setenv("all_proxy", "socks5://proxy:1080")
	t.Setenv("HTTPS_PROXY", "http://me:s3cret@proxy:3128")
	c, err := NewCommand(nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(c.Env, "all_proxy=socks5://proxy:1080") || strings.Contains(strings.Join(c.Env, " "), "s3cret") {
		t.Errorf("the environment is %q", c.Env)
	}
	if !slices.Equal(c.Withheld, []string{"HTTPS_PROXY"}) {
		t.Errorf("withheld: %q", c.Withheld)
	}
}
