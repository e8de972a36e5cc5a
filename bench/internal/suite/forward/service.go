package forward

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/meshnode/meshnode/bench/internal/cluster"
	"github.com/meshnode/meshnode/bench/internal/suite"
)

const (
	nginx        = "nginx"
	replicaCount = 3
	// leastShare is the target for the balancer's rate, as a share of that of nginx.
	leastShare = 0.5
)

// nginxConfig has the number of workers and the servers as its arguments.
const nginxConfig = `daemon off;
pid nginx.pid;
error_log stderr;
worker_processes %s;
events { worker_connections 8192; }
http {
	access_log off;
	keepalive_requests 1000000000;
	client_body_temp_path .; proxy_temp_path .; fastcgi_temp_path .; uwsgi_temp_path .; scgi_temp_path .;
	%s
}
`

// proxyConfig has the replicas and its own address as its arguments.
const proxyConfig = `upstream replicas { least_conn; %s keepalive 256; keepalive_requests 1000000000; }
	server { listen %s reuseport; location / { proxy_pass http://replicas; proxy_http_version 1.1; proxy_set_header Connection ""; } }`

// replicaScript has the directory of a configuration and nginx as its arguments. It puts its own port into
// that configuration, and names its directory after the port.
const replicaScript = `cd '%s' && mkdir -p replicas/$PORT && sed s/PORT/$PORT/ nginx.conf > replicas/$PORT/nginx.conf &&
exec '%s' -e stderr -p "$PWD/replicas/$PORT" -c nginx.conf`

func lacksNginx() error {
	for _, program := range []string{nginx, "wrk"} {
		if _, err := exec.LookPath(program); err != nil {
			return fmt.Errorf("needs %s", program)
		}
	}
	return nil
}

func runServiceTrial(t *suite.Trial, o options) {
	t.Timeout(trialTimeout)
	mesh := t.Shared("service", cluster.Config{Nodes: 1 + replicaCount})
	replicas, forwarded := startService(t, mesh)
	proxied, _ := freeAddress(t)
	dir := configureNginx(t, "proxy", "auto", fmt.Sprintf(proxyConfig, replicas, proxied))
	proxy := exec.Command(nginx, "-e", "stderr", "-p", dir, "-c", "nginx.conf")
	proxy.Stderr = os.Stderr
	t.Must(proxy.Start())
	t.Cleanup(func() error { return cmp.Or(proxy.Process.Signal(syscall.SIGTERM), proxy.Wait()) }) // it must stop its workers

	t.AddOf(nginx, "requests", "1/s", requestRate(t, proxied, o))
	t.AddOf(meshnode, "requests", "1/s", requestRate(t, forwarded, o))
	t.AddOf(meshnode, "against nginx", "", t.Value(meshnode, "requests")/t.Value(nginx, "requests")).Least = leastShare
}

// configureNginx returns a new directory with an nginx.conf.
func configureNginx(t *suite.Trial, name, workers, servers string) string {
	dir := filepath.Join(t.Dir, name)
	t.Must(os.Mkdir(dir, 0o755))
	t.Must(os.WriteFile(filepath.Join(dir, "nginx.conf"), fmt.Appendf(nil, nginxConfig, workers, servers), 0o600))
	return dir
}

// startService runs a replica on each node but the first, and forwards the service at the first. It returns
// once all replicas are ready, with their addresses as the servers of nginx.
func startService(t *suite.Trial, mesh *cluster.Cluster) (replicas, forwarded string) {
	_, port := freeAddress(t)
	home := "--dir=" + mesh.Members[0].Home
	dir := configureNginx(t, "server", "1", `server { listen 127.0.0.1:PORT; location / { return 200 "`+strings.Repeat("x", 100)+`"; } }`)
	program, err := exec.LookPath(nginx)
	t.Must(err)
	submit := []string{home, "submit", "--replicas", strconv.Itoa(replicaCount), "--port", port, "--ready", "/"}
	for _, member := range mesh.Members[1:] {
		submit = append(submit, "--require", "node="+member.ID.String())
	}
	job := output(t, t.Binary(), append(submit, "--", fmt.Sprintf(replicaScript, dir, program))...)
	t.Cleanup(func() error { return exec.Command(t.Binary(), home, "job", "cancel", job).Run() })
	t.Must(cluster.Poll(t.Context(), func() error {
		if status := output(t, t.Binary(), home, "job", "status", job); strings.Count(status, "ready on") < replicaCount {
			return fmt.Errorf("the replicas are not ready:\n%s", status)
		}
		return nil
	}))
	ports, err := os.ReadDir(filepath.Join(dir, "replicas"))
	t.Must(err)
	if len(ports) != replicaCount {
		t.Fatalf("the replicas have used %d ports, want %d", len(ports), replicaCount)
	}
	for _, own := range ports {
		replicas += "server 127.0.0.1:" + own.Name() + "; "
	}
	return replicas, startForward(t, home, job, port)
}

var wrkRate = regexp.MustCompile(`Requests/sec:\s*([0-9.]+)`)

// requestRate returns the requests per second of clients that keep their connections.
func requestRate(t *suite.Trial, address string, o options) float64 {
	url := "http://" + address + "/"
	t.Must(cluster.Poll(t.Context(), func() error { return get(t.Context(), url) }))
	report := output(t, "wrk", "--threads", "1", "--connections", strconv.Itoa(o.clients), "--duration", strconv.Itoa(o.seconds), url)
	found := wrkRate.FindStringSubmatch(report)
	if found == nil || strings.Contains(report, "Non-2xx") || strings.Contains(report, "Socket errors") {
		t.Fatalf("requests to %s failed:\n%s", address, report)
	}
	rate, err := strconv.ParseFloat(found[1], 64)
	t.Must(err)
	return rate
}

func get(ctx context.Context, url string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}
