"""How App reuses its HTTP connections."""

from __future__ import annotations

import gc
import http.client
import http.server
import json
import os
import select
import socket
import ssl
import threading
import time
import unittest
import warnings
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

from hawser import HawserError, _pool, _websocket, api

PATIENCE = 60.0


class Handler(http.server.BaseHTTPRequestHandler):
    """Serves ``publish`` and ``update``. The channel's name selects the behavior."""

    protocol_version = "HTTP/1.1"
    server: Server

    def handle(self) -> None:
        self.server.opened.append(self.connection)
        try:
            super().handle()
        except OSError:
            pass  # the client has closed the connection during a request
        finally:
            self.server.closed.append(self.connection)

    def do_POST(self) -> None:
        channel = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["channel"]
        self.server.requests.append(channel)
        if channel == "wait":
            self.server.barrier.wait(PATIENCE)
        if channel == "break":
            self.close_connection = True
            return
        self.close_connection = channel == "last"
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n" + (b"Connection: close\r\n" if self.close_connection else b"") + b"\r\n{}")


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.opened: list[socket.socket] = []
        self.closed: list[socket.socket] = []
        self.requests: list[str] = []
        self.barrier = threading.Barrier(1)


class Connections(unittest.TestCase):
    def setUp(self) -> None:
        self.server = Server()
        threading.Thread(target=self.server.serve_forever, args=(0.01,), daemon=True).start()
        self.addCleanup(self.server.server_close)
        self.addCleanup(self.server.shutdown)
        self.app = api.App(f"http://127.0.0.1:{self.server.server_port}", "key", timeout=PATIENCE)
        self.addCleanup(lambda: self.app.close())

    def wait_until(self, condition: Callable[[], object]) -> None:
        deadline = time.monotonic() + PATIENCE
        while not condition():
            self.assertLess(time.monotonic(), deadline)
            time.sleep(0.005)

    def publish_at_once(self, calls: int) -> None:
        self.server.barrier = threading.Barrier(calls)
        with ThreadPoolExecutor(calls) as threads:
            list(threads.map(self.app.publish, ["wait"] * calls, range(calls)))

    def test_new_threads_reuse_connections(self) -> None:
        for _ in range(5):
            self.publish_at_once(4)
        self.assertEqual(len(self.server.opened), 4)

    def test_answers_reuse_connections(self) -> None:
        for _ in range(3):
            self.app.append("a", "key", ["text"])
        self.assertEqual(len(self.server.opened), 1)

    def test_idle_connections_are_limited(self) -> None:
        with mock.patch.object(_pool, "MAX_IDLE", 2):
            self.publish_at_once(5)
        self.wait_until(lambda: len(self.server.closed) >= 3)

    def test_a_connection_that_the_server_has_closed_is_replaced(self) -> None:
        self.app.publish("last", 1)
        self.app.publish("a", 1)
        self.server.opened[1].shutdown(socket.SHUT_RDWR)
        select.select([self.app._pool._idle[0].connection.sock], [], [], PATIENCE)
        self.app.publish("b", 1)
        self.assertEqual((self.server.requests, len(self.server.opened)), (["last", "a", "b"], 3))

    def test_an_old_connection_is_replaced(self) -> None:
        self.app.publish("a", 1)
        with mock.patch.object(_pool, "MAX_IDLE_SECONDS", -1):
            self.app.publish("b", 1)
        self.assertEqual(len(self.server.opened), 2)
        self.wait_until(lambda: self.server.closed)

    def test_a_request_without_a_response_is_not_repeated(self) -> None:
        self.app.publish("a", 1)
        with self.assertRaises(HawserError):
            self.app.publish("break", 1)
        self.app.publish("b", 1)
        self.assertEqual(self.server.requests, ["a", "break", "b"])

    def test_an_interrupted_call_closes_its_connection(self) -> None:
        with mock.patch.object(http.client.HTTPConnection, "getresponse", side_effect=KeyboardInterrupt), self.assertRaises(KeyboardInterrupt):
            self.app.publish("a", 1)
        self.app.publish("b", 1)
        self.wait_until(lambda: (len(self.server.opened), len(self.server.closed)) == (2, 1))

    def test_close_includes_other_threads_and_running_calls(self) -> None:
        self.publish_at_once(3)
        self.server.barrier = threading.Barrier(2)
        with ThreadPoolExecutor(1) as threads:
            running = threads.submit(self.app.publish, "wait", 1)
            self.wait_until(lambda: self.server.barrier.n_waiting)
            self.app.close()
            self.wait_until(lambda: len(self.server.closed) == 2)
            self.server.barrier.wait(PATIENCE)
            running.result()
            self.wait_until(lambda: len(self.server.closed) == 3)
        self.app.publish("a", 1)

    def test_a_discarded_app_closes_its_connections(self) -> None:
        with warnings.catch_warnings(record=True) as caught:
            warnings.simplefilter("always")
            api.App(f"http://127.0.0.1:{self.server.server_port}", "key").publish("a", 1)
            gc.collect()
        self.wait_until(lambda: self.server.closed)
        self.assertEqual(caught, [])

    def test_a_forked_process_opens_its_own_connection(self) -> None:
        if not hasattr(os, "fork"):
            return
        self.app.publish("parent", 1)
        with warnings.catch_warnings():
            warnings.simplefilter("ignore", DeprecationWarning)  # the server has threads
            child = os.fork()
        if child == 0:
            try:
                self.app.publish("child", 1)
                self.app.close()
            finally:
                os._exit(0)
        os.waitpid(child, 0)
        self.app.publish("parent", 1)
        self.assertEqual((self.server.requests, len(self.server.opened)), (["parent", "child", "parent"], 2))

    def test_certificate_authorities_are_read_once(self) -> None:
        contexts: list[ssl.SSLContext] = []

        def refuse(connection: Any) -> None:
            contexts.append(connection._context)
            raise ConnectionRefusedError

        own = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        with mock.patch.object(http.client.HTTPSConnection, "connect", refuse):
            for context in (None, None, own):
                with self.assertRaises(HawserError):
                    api.App(f"https://127.0.0.1:{self.server.server_port}", "key", ssl=context).publish("a", 1)
        self.assertEqual(contexts, [_websocket.default_context(), _websocket.default_context(), own])
