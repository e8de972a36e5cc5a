//go:build e2e

package main_test

import (
	"fmt"
	"strings"
)

// These are the actions of the recipes that run models and engines.
func init() {
	recipeActions["copy-model"] = copyModel
	recipeActions["offline-conda"] = useOfflineConda
	recipeActions["check-speech"] = checkSpeech
	recipeActions["lose-replica"] = loseReplica
	recipeActions["add-gpu"] = addGPU
	recipeActions["wait-for-jupyter"] = waitForJupyter
	recipeActions["work-in-jupyter"] = workInJupyter
	recipeActions["use-system-mpi"] = useSystemMPI
	recipeActions["kill-ranks"] = killRanks
}

// copyModel provides what the page's hf command has downloaded in CI's setup.
func copyModel(r *recipe) { r.sh(`cp -r "$DOWNLOADS/model" .`) }

// useOfflineConda makes micromamba install from the packages that CI's setup has fetched.
func useOfflineConda(r *recipe) { r.sh(`export MAMBA_OFFLINE=true CONDA_PKGS_DIRS=$DOWNLOADS/pkgs`) }

// await repeats a command in the terminal until it succeeds. The terminal's time limit bounds it.
func (r *recipe) await(command string) {
	r.t.Helper()
	r.sh(fmt.Sprintf("until %s; do sleep 1; done", command))
}

// countSpeech prints the number of recordings that last half a second or more and are not silent.
const countSpeech = `python - <<'EOF'
import glob, wave, numpy
def is_speech(path):
    with wave.open(path) as audio:
        samples = numpy.frombuffer(audio.readframes(audio.getnframes()), numpy.int16)
        return len(samples) > audio.getframerate() / 2 and samples.std() > 500
print(sum(is_speech(path) for path in glob.glob("audio/*.wav")))
EOF`

// checkSpeech checks that a second run converts only the missing files, loads the model at most once
// for each slot, and leaves a recording of every text.
func checkSpeech(r *recipe) {
	out := r.sh("rm audio/1?.wav; python speak.py")
	mentions(r.t, out, "converted 10 files")
	slots := 2 * len(recipeWorkers)
	if loads := strings.Count(out, "loading the model"); loads < 1 || loads > slots {
		r.t.Errorf("%d slots loaded the model %d times", slots, loads)
	}
	if got := r.sh(countSpeech); got != "20\n" {
		r.t.Errorf("want 20 recordings with speech, got %s", got)
	}
}

// loseReplica waits until every worker has answered through the forward, and kills one. No request may fail.
func loseReplica(r *recipe) {
	const ask = "curl -fsS http://127.0.0.1:8080/health"
	for _, name := range recipeWorkers {
		r.await(fmt.Sprintf(`for n in 1 2 3 4 5 6; do %s; done | grep %s`, ask, name))
	}
	r.workers["box1"].kill()
	answers := r.sh(fmt.Sprintf(`for n in $(seq 20); do %s; done`, ask))
	if strings.Count(answers, "box2")+strings.Count(answers, "box3") != 20 {
		r.t.Errorf("after the loss of box1, 20 requests got %s", answers)
	}
}

// gpuWorker is the only worker with a GPU, after addGPU.
const gpuWorker = "box2"

// addGPU restarts gpuWorker with a stand-in for nvidia-smi.
func addGPU(r *recipe) {
	driver := r.root + "/driver"
	r.lan.do("mkdir", "-m", "755", driver)
	writeScript(r.t, driver+"/nvidia-smi", "#!/bin/sh\necho '0, GPU-aa, Large, 24576'\n")
	worker := r.workers[gpuWorker]
	worker.interrupt()
	writeScript(r.t, worker.bin, fmt.Sprintf("#!/bin/sh\nexec %[1]s/on-%[2]s env PATH=%[3]s:/usr/bin:/bin %[1]s/meshnode \"$@\"\n",
		r.root, gpuWorker, driver))
	r.startWorker(gpuWorker)
	r.meetAll()
	r.await("meshnode peer ls | grep gpu=0/1")
}

// waitForJupyter waits until the server answers through the forward.
func waitForJupyter(r *recipe) {
	r.await(`python -c 'import urllib.request; urllib.request.urlopen("http://localhost:8888/api")' 2>/dev/null`)
}

// jupyterBrowser does what a browser would at the address in its argument: it loads the page, runs a cell
// over a WebSocket, creates a notebook and shuts the server down. It prints the cell's output.
const jupyterBrowser = `import json, sys, requests, websocket
host, token = sys.argv[1].removeprefix("http://").split("/?token=")
def call(method, path, body=None):
    response = requests.request(method, f"http://{host}/{path}", params={"token": token}, json=body)
    response.raise_for_status()
    return response
assert "JupyterLab" in call("GET", "lab").text
kernel = call("POST", "api/kernels", {}).json()["id"]
channels = websocket.create_connection(f"ws://{host}/api/kernels/{kernel}/channels?token={token}")
cell = "import os; print(os.environ['MESHNODE_NODE'] + ' GPU ' + os.environ['CUDA_VISIBLE_DEVICES'])"
header = {"msg_id": "1", "msg_type": "execute_request", "session": "test", "username": "", "version": "5.3"}
channels.send(json.dumps({"channel": "shell", "header": header, "parent_header": {}, "metadata": {},
                          "content": {"code": cell, "silent": False}}))
while (message := json.loads(channels.recv()))["msg_type"] not in ("stream", "error"):
    pass
print(message["content"])
channels.close()
call("POST", "api/contents", {"type": "notebook"})
call("POST", "api/shutdown")
`

// workInJupyter uses the address that the page tells the reader to open.
func workInJupyter(r *recipe) {
	r.save("../browser.py", jupyterBrowser)
	out := r.sh(`python ../browser.py "$(meshnode ssh lab jupyter server list | grep -o 'http://[^ ]*')"`)
	mentions(r.t, out, gpuWorker+" GPU 0")
}

// useSystemMPI runs the page's program with Debian's Open MPI 4, which starts its processes differently
// from conda-forge's version 5.
func useSystemMPI(r *recipe) {
	out := r.sh(`python3 -m venv ../venv
		../venv/bin/pip install -q mpi4py
		meshnode submit --wait --project --python-env ../venv --nodes 2 --cpus 2 --first-only -- mpirun.openmpi python pi.py`)
	if want := "pi is 3.14159265, from 4 processes on 2 hosts\n"; out != want {
		r.t.Errorf("got %q, want %q", out, want)
	}
}

// heldTraining runs train.py, whose first run stops after its first checkpoint until it is killed.
const heldTraining = `import os, runpy, threading, torch
path, replace = os.environ["MESHNODE_CHECKPOINT"], os.replace
def replace_and_hold(old, new):
    replace(old, new)
    if new == path and torch.load(path)["done"] == 10:
        threading.Event().wait()
os.replace = replace_and_hold
runpy.run_path("train.py")
`

// trainAlone runs the two ranks of train.py on the laptop, without the mesh.
const trainAlone = `(
	mkdir ../alone
	cd ../alone
	export GLOO_SOCKET_IFNAME=lo OMP_NUM_THREADS=1
	../work/env/bin/torchrun --nproc-per-node 2 --master-addr 127.0.0.1 --master-port 29500 ../work/train.py
)`

// killRanks checks that the page's training has the same result on one machine, on the mesh, and after
// the loss of either rank's node.
func killRanks(r *recipe) {
	weights := r.sh(trainAlone + " | grep '^weights '")
	mentions(r.t, r.sh("meshnode job result train"), weights)
	r.save("held.py", heldTraining)
	for _, rank := range []int{1, 0} {
		out := trainWithKill(r, rank)
		r.t.Logf("without the node of rank %d:\n%s", rank, out)
		mentions(r.t, out, weights, "rank 0 resumes after step 10", "rank 1 resumes after step 10")
	}
}

// trainWithKill kills the node of a rank after the first checkpoint, and starts it again when the job
// has ended. It returns the job's output.
func trainWithKill(r *recipe, rank int) string {
	job := strings.TrimSpace(r.sh("meshnode submit --project --python-env ./env --nodes 2 -- torchrun held.py"))
	r.await("meshnode job logs " + job + " | grep 'saved the first checkpoint'") // a worker may first fetch the environment
	mentions(r.t, r.laptop.must("job", "status", job), "ranks 0 and 1 is relayed")
	victim := r.laptop.jobStatus(job).Attempts[0].Ranks[rank].NodeName
	r.workers[victim].kill()
	r.sh("meshnode job wait " + job)
	out := r.sh(fmt.Sprintf("meshnode job result %[1]s --files ../%[1]s; test -s ../%[1]s/model.pt", job))
	r.startWorker(victim)
	return out
}
