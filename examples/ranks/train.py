"""Trains a small network on all ranks, and resumes from the first rank's checkpoint.

meshnode submit --wait --nodes 2 --project -- torchrun train.py
"""

import hashlib
import os

import torch
import torch.distributed as dist
from torch.nn.parallel import DistributedDataParallel

STEPS, SAVE_EVERY = 30, 10

dist.init_process_group("gloo")  # with GPUs, use "nccl"
rank, ranks = dist.get_rank(), dist.get_world_size()

torch.manual_seed(0)
model = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.Tanh(), torch.nn.Linear(16, 1))
optimizer = torch.optim.SGD(model.parameters(), lr=0.05, momentum=0.9)

done = 0
checkpoint = os.environ.get("MESHNODE_CHECKPOINT", "checkpoint.pt")
if os.path.exists(checkpoint):  # after a restart, every rank has the same one
    state = torch.load(checkpoint)
    model.load_state_dict(state["model"])
    optimizer.load_state_dict(state["optimizer"])
    done = state["done"]
    print(f"rank {rank} resumes after step {done}")

parallel = DistributedDataParallel(model)
for step in range(done + 1, STEPS + 1):
    # A batch depends only on the step and the rank, so a restart changes nothing.
    x = torch.randn(32, 8, generator=torch.Generator().manual_seed(step * ranks + rank))
    loss = torch.nn.functional.mse_loss(parallel(x), x.sum(dim=1, keepdim=True).sin())
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
    if rank == 0 and step % SAVE_EVERY == 0:
        state = {"model": model.state_dict(), "optimizer": optimizer.state_dict(), "done": step}
        torch.save(state, checkpoint + ".tmp")
        os.replace(checkpoint + ".tmp", checkpoint)

if rank == 0:
    torch.save(model.state_dict(), "model.pt")
    weights = torch.nn.utils.parameters_to_vector(model.parameters()).tolist()
    print("weights", hashlib.sha256(repr(weights).encode()).hexdigest())
dist.barrier()
dist.destroy_process_group()
