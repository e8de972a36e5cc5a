package gpu

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/meshnode/meshnode/protocol"
)

// There is no GPU in CI, so a script stands in for nvidia-smi.
const threeDevices = `echo '0, GPU-aa11, NVIDIA A10, 23028'; echo '1, GPU-bb22, NVIDIA T4, 15360'; echo '2, GPU-cc33, Orin, 8, [N/A]'`

const lostCard = `echo 'Unable to determine the device handle for GPU0000:01:00.0: Unknown Error'; echo '1, GPU-bb22, NVIDIA T4, 15360'; exit 15`

const partitioned = `[ "$1" = -L ] || { echo '0, GPU-aa11, A100, 40960'; echo '1, GPU-bb22, NVIDIA T4, 15360'; exit; }
echo 'GPU 0: A100 (UUID: GPU-aa11)
  MIG 3g.20gb     Device  0: (UUID: MIG-1a-7078)
  MIG 1g.5gb+me   Device  1: (UUID: MIG-2b-56e1)
GPU 1: NVIDIA T4 (UUID: GPU-bb22)'`

func TestInherited(t *testing.T) {
	got := Inherited(func(name string) (string, bool) { return "1", name == cudaVariable })
	if want := "CUDA_VISIBLE_DEVICES=1 CUDA_DEVICE_ORDER=PCI_BUS_ID"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestDetect(t *testing.T) {
	large := protocol.GPU{ID: "MIG-1a-7078", Name: "A100 MIG 3g.20gb", Memory: 20e9}
	small := protocol.GPU{ID: "MIG-2b-56e1", Name: "A100 MIG 1g.5gb+me", Memory: 5e9}
	a10, t4 := protocol.GPU{ID: "0", Name: "NVIDIA A10", Memory: 23028 << 20}, protocol.GPU{ID: "1", Name: "NVIDIA T4", Memory: 15360 << 20}
	for _, c := range []struct {
		name, script, env string
		want              []protocol.GPU
		err               string
	}{
		{name: "no GPUs"},
		{name: "all", script: threeDevices, want: []protocol.GPU{a10, t4, {ID: "2", Name: "Orin, 8"}}},
		{name: "by index and UUID", script: threeDevices, env: "CUDA_VISIBLE_DEVICES=1,GPU-aa,0", want: []protocol.GPU{t4, a10}},
		{name: "hidden", script: threeDevices, env: "CUDA_VISIBLE_DEVICES=-1"},
		{name: "partition", script: threeDevices, env: "CUDA_VISIBLE_DEVICES=MIG-1f", want: []protocol.GPU{{ID: "MIG-1f"}}},
		{name: "unknown device", script: threeDevices, env: "CUDA_VISIBLE_DEVICES=7", err: "names the device 7"},
		{name: "an index too many", script: threeDevices, env: "CUDA_VISIBLE_DEVICES=1,3,0", want: []protocol.GPU{t4}, err: "names the device 3"},
		{name: "a lost card", script: lostCard, want: []protocol.GPU{t4}, err: "Unable to determine"},
		{name: "partitions", script: partitioned, want: []protocol.GPU{large, small, t4}},
		{name: "a partitioned card", script: partitioned, env: "CUDA_VISIBLE_DEVICES=MIG-2b,0", want: []protocol.GPU{small, large}},
		{name: "no driver", script: "echo 'NVIDIA-SMI has failed'; exit 9", err: "NVIDIA-SMI has failed"},
		{name: "garbage", script: "echo hello", err: "unexpected line"},
		{name: "AMD", env: "ROCR_VISIBLE_DEVICES=2,2", want: []protocol.GPU{{ID: "2", Variable: "ROCR_VISIBLE_DEVICES"}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			t.Setenv("PATH", dir)
			if c.script != "" {
				if err := os.WriteFile(filepath.Join(dir, "nvidia-smi"), []byte("#!/bin/sh\n"+c.script), 0o700); err != nil {
					t.Fatal(err)
				}
			}
			got, err := Detect(t.Context(), func(name string) (string, bool) { return strings.CutPrefix(c.env, name+"=") })
			if !slices.Equal(got, c.want) || (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
				t.Errorf("got %v, %v; want %v, %q", got, err, c.want, c.err)
			}
		})
	}
}

func TestEnv(t *testing.T) {
	for want, gpus := range map[string][]protocol.GPU{
		"": nil,
		"CUDA_VISIBLE_DEVICES=0,3 CUDA_DEVICE_ORDER=PCI_BUS_ID": {{ID: "0"}, {ID: "3"}},
		"HIP_VISIBLE_DEVICES=1":                                 {{ID: "1", Variable: "HIP_VISIBLE_DEVICES"}},
	} {
		if got := strings.Join(Env(gpus), " "); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// treeOf returns a directory with the given files.
func treeOf(t *testing.T, files map[string]string) string {
	root := t.TempDir()
	for name, text := range files {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func TestAMDCards(t *testing.T) {
	got, err := amdCards(treeOf(t, map[string]string{
		topologyDir + "/0/properties":                  "cpu_cores_count 64\nsimd_count 0\n",
		topologyDir + "/1/properties":                  "simd_count 416\ndrm_render_minor 128\n", // another container's
		topologyDir + "/2/properties":                  "simd_count 416\ndrm_render_minor 129\n",
		topologyDir + "/2/mem_banks/0/properties":      "heap_type 1\nsize_in_bytes 68719476736\n",
		topologyDir + "/3/properties":                  "simd_count 416\ndrm_render_minor 130\n",
		"sys/class/drm/renderD129/device/product_name": "AMD Instinct MI210\n",

		"dev/kfd": "", "dev/dri/renderD129": "", "dev/dri/renderD130/cannot-be-opened": "",
	}))
	want := []protocol.GPU{{ID: "0", Name: "AMD Instinct MI210", Memory: 64 << 30, Variable: "ROCR_VISIBLE_DEVICES"}}
	if !slices.Equal(got, want) || err == nil || !strings.Contains(err.Error(), "renderD130") {
		t.Errorf("got %v, %v; want %v and an error for the last card", got, err, want)
	}
}

func TestSearchDirs(t *testing.T) {
	root := treeOf(t, map[string]string{"conda/libssl.so.3": "", "stubs/libcuda.so": "", "nvidia/libcuda.so.1": ""})
	t.Chdir(root)
	got := SearchDirs(func(string) string {
		return strings.ReplaceAll("@/conda:@/stubs::nvidia:@/nvidia:@/missing", "@", root)
	})
	if !slices.Equal(got, []string{root + "/nvidia"}) {
		t.Errorf("got %q", got)
	}
}

func TestSearchDirsOmitsTheSystems(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{"libcuda.so.1", "libc.so.6"} {
		if err := os.WriteFile(dir+"/"+name, nil, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got := SearchDirs(func(string) string { return dir }); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}
