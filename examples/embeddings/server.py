"""Serves sentence embeddings over HTTP: GET /embed?text=... returns a vector as JSON.

It needs onnxruntime, tokenizers, and the model's files in ./model. See README.md.
"""

import json
import os
import socket
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlsplit

import numpy as np
import onnxruntime
from tokenizers import Tokenizer

tokenizer = Tokenizer.from_file("model/tokenizer.json")
options = onnxruntime.SessionOptions()
options.intra_op_num_threads = 1  # a replica reserves one slot
model = onnxruntime.InferenceSession("model/onnx/model_quantized.onnx", options)


def embed(text: str) -> list[float]:
    """Returns the mean of the tokens' vectors, scaled to length 1."""
    tokens = tokenizer.encode(text)
    ids = np.array([tokens.ids[: sum(tokens.attention_mask)]])  # without the padding
    inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
    mean = model.run(None, inputs)[0][0].mean(axis=0)
    return [float(x) for x in mean / np.linalg.norm(mean)]


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"  # keeps connections open
    disable_nagle_algorithm = True

    def do_GET(self) -> None:
        url = urlsplit(self.path)
        texts = parse_qs(url.query).get("text")
        if url.path == "/health":
            self.reply(200, {})
        elif url.path == "/embed" and texts:
            self.reply(200, {"host": socket.gethostname(), "embedding": embed(texts[0])})
        else:
            self.reply(404, {"error": "try /embed?text=hello"})

    def reply(self, status: int, value: object) -> None:
        body = json.dumps(value).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_request(self, code: object = "-", size: object = "-") -> None:
        """Keeps the checks out of the log."""


class Server(ThreadingHTTPServer):
    request_queue_size = 128


Server(("127.0.0.1", int(os.environ["PORT"])), Handler).serve_forever()
