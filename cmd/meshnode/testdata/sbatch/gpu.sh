#!/bin/bash
#SBATCH --partition=gpu
#SBATCH --gres=gpu:a100:1
#SBATCH --mem=4T
echo "devices: ${CUDA_VISIBLE_DEVICES:-none}"
