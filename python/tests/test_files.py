"""The files argument, and the reports about files that were not sent or do not come back."""

from __future__ import annotations

import json
import os
import subprocess
import unittest
from pathlib import Path
from typing import Any

import joblib
import machines
from fake_packages import install
from isolated import MeshTest

import meshnode


@unittest.skipUnless(machines.unshare(), "workers use files in place unless mount namespaces isolate them")
class TestFiles(MeshTest):
    def setUp(self) -> None:
        super().setUp()
        (self.project / "data" / "empty").mkdir(parents=True)
        (self.project / "data" / "cycle").symlink_to(".")
        (self.project / "data" / ".hidden").write_text("text")
        (self.project / "data" / "blank").touch()
        (self.project / "config.txt").write_text("one")

    def test_files_arrive_once_and_changes_are_sent(self) -> None:
        program = """
            def read(barrier):
                barrier.wait()
                return open("config.txt").read(), *sorted(os.listdir("data"))
            with meshnode.Pool(files=["data", "data/blank", os.path.abspath("config.txt")]) as pool:
                print(*set(pool.map(read, [meshnode.Barrier(4)] * 4, 1)))
        """
        expected = ["('one', '.hidden', 'blank', 'empty')"]
        output, errors = self.run_program(program)
        self.assertEqual((output, len(errors)), (expected, 1), errors)
        self.assertEqual(self.run_program(program), (expected, []))
        (self.project / "config.txt").write_text("two")
        output, errors = self.run_program(program)
        self.assertEqual(output, [expected[0].replace("one", "two")])
        self.assertIn("sending config.txt", errors[0])

    def test_every_interface(self) -> None:
        package = Path(joblib.__file__).parent
        sources = {
            str(path.relative_to(package.parent)): path.read_text("utf-8", "replace") for path in package.rglob("*.py")
        }
        install(self.caller, "joblib", files=sources)
        output, _ = self.run_program("""
            import joblib, meshnode.joblib
            def show():
                print(open("config.txt").read())
            with meshnode.Executor(files=["config.txt"]) as executor:
                executor.submit(show).result()
            process = meshnode.Process(target=show, files=["config.txt"])
            process.start()
            process.join()
            with joblib.parallel_config("meshnode", files=["config.txt"]):
                joblib.Parallel(2)([joblib.delayed(show)()])
        """)
        self.assertEqual(output, ["one"] * 3)

    def test_workers_follow_the_changes_of_the_program(self) -> None:
        output, errors = self.run_program("""
            import glob, pathlib
            config = pathlib.Path("config.txt")
            def look():
                return config.read_text(), *sorted(glob.glob("*.txt") + glob.glob("data/*"))
            with meshnode.Pool(1, files=["*.txt", "data"]) as pool:
                for text in map(str, range(5)):
                    config.write_text(text)
                    assert pool.apply(config.read_text) == text
                os.rename("data/blank", "new.txt")
                os.rmdir("data/empty")
                print(*pool.apply(look))
                hidden = pathlib.Path("data/.hidden")
                pool.apply(hidden.write_text, ("by a task",))
                print(pool.apply(hidden.read_text), hidden.read_text(), os.path.exists(".meshnode-backup"))
        """)
        self.assertEqual(output, ["4 config.txt new.txt", "by a task by a task False"])
        self.assertEqual(len(errors), 2, errors)
        self.assertIn("data has changed, but workers on other machines keep their copy", errors[-1])

    def test_edits_that_keep_the_size_and_the_time(self) -> None:
        output, errors = self.run_program("""
            import pathlib, time
            config = pathlib.Path("config.txt")
            def edit(text):
                before, status = config.read_text(), config.stat()
                while time.time() < status.st_ctime + 0.05:  # the clock of file times is coarse
                    time.sleep(0.01)
                config.write_text(text)
                os.utime(config, ns=(status.st_atime_ns, status.st_mtime_ns))
                return before
            with meshnode.Pool(1, files=["config.txt"]) as pool:
                pool.apply(config.read_text)
                edit("two")
                print(pool.apply(edit, ("333",)), config.read_text())
            print(*meshnode.submit(edit, ["444"], files=["config.txt"]).results(), config.read_text())
        """)
        self.assertEqual(output, ["two 333", "333 444"])
        self.assertEqual([line for line in errors if "warning" in line], [])

    def test_versions_that_a_task_may_not_have_meant_to_drop_are_kept(self) -> None:
        output, errors = self.run_program("""
            import pathlib, shutil
            for name in ("raw/linked", "moved", "edited", "../archive/old"):
                (path := pathlib.Path(name)).parent.mkdir(exist_ok=True)
                path.write_text("mine")
            os.symlink("../raw", "data/link")
            with meshnode.Pool(1, files=["data", "moved", "edited", "../archive"]) as pool:
                pool.apply(shutil.rmtree, ("data",))
                step = meshnode.Barrier(2)
                result = pool.apply_async(lambda step: (step.wait(), step.wait(), os.system("echo >edited")), (step,))
                step.wait()
                status = os.stat("edited")
                pathlib.Path("edited").write_text("MINE")
                os.utime("edited", ns=(status.st_atime_ns, status.st_mtime_ns))
                step.wait()
                result.get()
                pool.apply(os.rename, ("moved", "../archive/new"))
            kept = pathlib.Path(".meshnode-backup").rglob("*ed")
            print(*sorted(f"{path.name}={path.read_text()}" for path in kept))
        """)
        self.assertEqual(output, ["edited=MINE linked=mine moved=mine"], errors)

    def test_program_changes_what_a_task_has_created(self) -> None:
        output, errors = self.run_program("""
            import pathlib
            new = pathlib.Path("data/new")
            with meshnode.Pool(1, files=["data"]) as pool:
                pool.apply(new.write_text, ("task",))
                new.write_text("program")
                print(pool.apply(new.read_text))
                pool.apply(new.with_name("other").touch)
                new.with_name("other").unlink()
                os.rmdir("data/empty")
                open("data/empty", "w").close()
                new.unlink()
                new.mkdir()
                print(*pool.apply(lambda: sorted(p.name + "/" * p.is_dir() for p in new.parent.iterdir())))
        """)
        self.assertEqual(output, ["program", ".hidden blank empty new/"], errors)

    def test_appends_to_files_that_only_one_side_has(self) -> None:
        subprocess.run([machines.BINARY, "--dir", self.node_folder, "put", __file__, "/appended"], check=True)
        output, errors = self.run_program("""
            def work(_):
                for name in ["appended"] + ["config.txt"] * (not os.path.exists("config.txt")):
                    with open(name, "a") as file:
                        file.write("+")
            run(work, 0, files=["mesh:/appended"])
            print(os.path.getsize("appended"))
        """)
        self.assertEqual(output, ["None", str(os.path.getsize(__file__) + 1)])
        self.assertIn("did not find config.txt", errors[-1])

    def test_parent_of_a_link_is_refused(self) -> None:
        output, _ = self.run_program("""
            os.symlink("data/empty", "link")
            try:
                meshnode.Pool(files=["link/../config.txt"])
            except ValueError as e:
                print(e)
        """)
        self.assertIn("follows a symbolic link", output[0])

    def test_job_whose_files_cannot_be_a_set(self) -> None:
        output, _ = self.run_program("""
            from meshnode._client import api
            from meshnode._jobs import archives
            store_together = archives.Archiver.store_together
            def store_only_one(self, sets):
                if len(sets) > 1:
                    raise api.NodeError("there are too many files")
                return store_together(self, sets)
            archives.Archiver.store_together = store_only_one
            def work(name):
                open(name, "w").write(open("config.txt").read() + open("data/.hidden").read())
                return sorted(os.listdir("data"))
            print(*meshnode.submit(work, ["out"], files=["data", "config.txt"]).results(), open("out").read())
            try:
                meshnode.submit(work, ["out"], files=["data"], checkpoint=True)
            except meshnode.MeshError as e:
                print(e)
        """)
        self.assertEqual(output[0], "['.hidden', 'blank', 'empty'] onetext")
        self.assertEqual(output[1:], ["cannot submit a job with checkpoints: there are too many files"])

    def test_patterns_parents_and_links(self) -> None:
        hub = self.home / ".cache" / "models--name"
        for directory in (hub / "blobs", hub / "snapshots" / "1", self.home / "common"):
            directory.mkdir(parents=True)
        (hub / "blobs" / "abc").write_text("weights")
        (hub / "snapshots" / "1" / "model.bin").symlink_to("../../blobs/abc")
        for name in ("a.csv", "b.csv", "c.txt"):
            (self.home / "common" / name).write_text(name)
        output, errors = self.run_program(f"""
            model = os.path.relpath({str(hub / "snapshots" / "1")!r})
            def work(name):
                for path in (name, "../common/a.csv"):
                    open(path, "a").write("more")
                return open(model + "/model.bin").read(), os.popen("echo ../common/*").read().strip()
            run(work, "pool", files=[model, "../common/*.csv"])
            print(*meshnode.submit(work, ["job"], files=[model, "../common/*.csv"]).results())
            print(open("pool").read(), open("job").read(), open("../common/a.csv").read())
        """)
        self.assertEqual(output, ["('weights', '../common/a.csv ../common/b.csv')"] * 2 + ["more more a.csv"])
        warnings = [line for line in errors if "warning" in line]
        self.assertEqual([line.partition("are lost: ")[2].split()[0] for line in warnings], ["../common/a.csv."] * 2)

    def test_a_change_moves_only_its_file(self) -> None:
        (self.project / "data" / "large").write_bytes(os.urandom(SIZE := 8 << 20))
        program = "run(os.path.getsize, 'data/large', files=['data'], nodes=['box1'])"
        command = [machines.BINARY, "--dir", str(self.root / "box1" / ".meshnode"), "status", "--json"]
        stored = []
        for text in "abc":
            stored.append(json.loads(subprocess.check_output(command))["bytes"])
            (self.project / "data" / "small").write_text(text)
            self.assertEqual(self.run_program(program)[0], [str(SIZE)])
        self.assertEqual([(after - before) // SIZE for before, after in zip(stored, stored[1:])], [1, 0], stored)

    def test_worker_whose_node_serves_no_socket(self) -> None:
        subprocess.run([machines.BINARY, "--dir", self.node_folder, "put", __file__, "/relayed"], check=True)
        socket = self.root / "box2" / ".meshnode" / "meshnode.sock"
        self.addCleanup(socket.rename(socket.with_suffix("")).rename, socket)
        output, _ = self.run_program("""
            def look(_):
                return os.path.getsize("relayed"), open("config.txt").read()
            run(look, 0, files=["mesh:/relayed", "config.txt"], nodes=["box2"])
        """)
        self.assertEqual(output, [str((os.path.getsize(__file__), "one"))])

    def test_paths_of_the_shared_tree_are_checked(self) -> None:
        subprocess.run([machines.BINARY, "--dir", self.node_folder, "put", __file__, "/config.txt"], check=True)
        output, _ = self.run_program("""
            for files in (["mesh://nowhere"], ["mesh:/config.txt", "*.txt"]):
                for start in (meshnode.Pool, lambda files: meshnode.submit(abs, [0], files=files)):
                    try:
                        start(files=files)
                    except (OSError, ValueError) as e:
                        print(type(e).__name__)
        """)
        self.assertEqual(output, ["FileNotFoundError"] * 2 + ["ValueError"] * 2)

    def test_inputs_of_one_size_are_told_apart(self) -> None:
        (self.project / "best.txt").write_text("two")
        output, _ = self.run_program("""
            import filecmp, shutil
            def promote(_):
                equal = filecmp.cmp("config.txt", "best.txt")
                shutil.copy2("config.txt", "best.txt")
                return equal
            print(*meshnode.submit(promote, [0], files=["*.txt"]).results(), open("best.txt").read())
        """)
        self.assertEqual(output, ["False one"])

    def test_names_of_added_files(self) -> None:
        for name in ("a,b", "data/config.txt"):
            (self.project / name).touch()
        output, _ = self.run_program("""
            from meshnode.spark import SparkContext, SparkFiles
            with SparkContext() as sc:
                sc.addFile("file://" + os.path.abspath("a,b"))
                try:
                    sc.addFile("{.,data}/config.txt")
                except ValueError as e:
                    print("have one name" in str(e), os.listdir(SparkFiles.getRootDirectory()))
        """)
        self.assertEqual(output, ["True ['a,b']"])

    def test_tasks_of_a_job_reuse_untouched_files(self) -> None:
        output, _ = self.run_program("""
            def look(item):
                seen = open("config.txt").read(), os.stat("data/.hidden").st_ctime_ns
                open("config.txt", "w").write("changed")
                return seen
            texts, times = zip(*meshnode.submit(look, range(16), files=["config.txt", "data"]).results())
            print(set(texts), len(set(times)) <= 4)
        """)
        self.assertEqual(output, ["{'one'} True"])

    def test_paths_that_were_not_sent_are_reported(self) -> None:
        (self.project / "own.py").touch()
        (self.project / "out").mkdir()
        (self.project / "other.txt").touch()
        output, errors = self.run_program("""
            import glob, pathlib
            here = pathlib.Path(__file__).resolve().parent
            def innocent(_):
                import own
                os.makedirs("out/run", exist_ok=True)
                return os.path.exists("nowhere"), pathlib.Path(__file__).resolve().name, os.listdir("data/empty")
            def looks(_):
                return os.path.exists("other.txt"), glob.glob("*.txt"), list((here / "data").glob("*"))
            for function, files in ((innocent, ["data"]), (looks, [])):
                run(function, 0, files=files)
                print(*meshnode.submit(function, [0], files=files).results())
        """)
        self.assertEqual(output, ["(False, 'main.py', [])"] * 2 + ["(False, [], [])"] * 2)
        remedies = ["['config.txt']", "['data'] and use that relative path", "['other.txt']"]
        self.assertEqual([line.partition("files=")[2] for line in errors if "warning" in line], remedies * 2, errors)

    def test_false_answers_are_not_cached(self) -> None:
        output, errors = self.run_program("""
            import glob
            @meshnode.cache
            def count(pattern):
                print("counting")
                return len(glob.glob(pattern))
            run(count, "data/b*")
            print(*meshnode.submit(count, ["data/b*"]).results(), count("data/b*"))
            run(count, "nowhere/*")
            print(count("nowhere/*"))
        """)
        self.assertEqual(output, ["counting", "0", "counting", "0 1", "counting", "0", "0"])
        self.assertIn("count is not cached: the call looked for data", "".join(errors))

    def test_files_in_the_home_of_the_node_are_named(self) -> None:
        _, errors = self.run_program("""
            import tempfile
            def save(name):
                open(os.path.expanduser("~/" + name), "w").close()
                tempfile.NamedTemporaryFile(dir=os.path.expanduser("~")).close()
            run(save, "pool")
            meshnode.submit(save, ["job"]).results()
        """)
        self.assertRegex(errors[0], r"on box. are lost: ~/pool \(left there\)\. ")
        self.assertRegex(errors[-1], r"are lost: ~/job \(left there\)\. ")

    def test_file_that_was_removed_fails_the_call(self) -> None:
        output, _ = self.run_program("""
            with meshnode.Pool(1, files=["config.txt"]) as pool:
                os.remove("config.txt")
                try:
                    pool.apply(int)
                except meshnode.MeshError as e:
                    print(e)
        """)
        self.assertRegex(output[0], "^cannot copy config.txt to box.: .*No such file")

    def test_missing_file_has_a_hint(self) -> None:
        output, errors = self.run_program("""
            def numpy_style():
                raise FileNotFoundError("config.txt not found.")
            run(open, "config.txt")
            run(numpy_style)
            run(open, os.path.abspath("config.txt"))
            run(open, "nowhere.txt")
            process = meshnode.Process(target=open, args=("config.txt",))
            process.start()
            process.join()
        """)
        for line in (*output[:3], next(line for line in errors if line.startswith("FileNotFoundError"))):
            self.assertRegex(line, r"^FileNotFoundError: .*not on box.: pass files=\['config.txt'\]")
        self.assertIn("use that relative path", output[2])
        self.assertEqual(output[3], "FileNotFoundError: [Errno 2] No such file or directory: 'nowhere.txt'")

    def test_files_that_are_written_late(self) -> None:
        output, errors = self.run_program("""
            import atexit, pathlib, threading, time
            def when_told(told):
                threading.Thread(target=lambda: (told.wait(), pathlib.Path("by a thread").touch())).start()
            def at_exit():
                sys.unclosed = open("buffered", "w")
                sys.unclosed.write("text")
                atexit.register(lambda: [open(path, "w").close() for path in ("a", "../b")])
            with meshnode.Pool(1) as pool:
                pool.apply(when_told, (told := meshnode.Event(),))
                told.set()
                while not os.path.exists("by a thread"):
                    time.sleep(0.05)
            process = meshnode.Process(target=at_exit)
            process.start()
            process.join()
            print(open("buffered").read(), os.remove("buffered"), os.remove("a"))
            with meshnode.Executor(1) as executor:
                executor.submit(at_exit)
            print(open("buffered").read(), os.remove("buffered"), os.remove("a"))
        """)
        self.assertEqual(output, ["text None None"] * 2)
        self.assertEqual([line.partition("are lost: ")[2].split()[0] for line in errors], ["../b."] * 2)


class TestInvalidFiles(unittest.TestCase):
    def test_invalid_files(self) -> None:
        cases: list[tuple[Any, type[Exception], str]] = [
            ("data", TypeError, "a list of paths"),
            (["no such file"], FileNotFoundError, "no such file"),
            (["*.no match"], FileNotFoundError, "no match"),
            ([".."], ValueError, "contains the working directory"),
            (["."], ValueError, "contains the working directory"),
            (["worker.pyz"], ValueError, "reserve"),
        ]
        for files, error, text in cases:
            with self.subTest(files), self.assertRaisesRegex(error, text):
                meshnode.Pool(files=files)


if __name__ == "__main__":
    unittest.main()
