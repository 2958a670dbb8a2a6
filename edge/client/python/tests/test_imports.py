"""The modules of the package must not import each other in a cycle."""

import ast
import graphlib
import unittest
from collections.abc import Iterator
from pathlib import Path

PACKAGE = Path(__file__).parent.parent / "hawser"


def read_imports(file: Path) -> Iterator[str]:
    """Yields the modules of a file's relative imports, including those in functions and under TYPE_CHECKING."""
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.ImportFrom) and node.level:
            for alias in node.names:
                name = node.module or alias.name
                yield name if (PACKAGE / f"{name}.py").exists() else "__init__"


class Imports(unittest.TestCase):
    def test_there_is_no_cycle(self) -> None:
        graph = {file.stem: list(read_imports(file)) for file in PACKAGE.glob("*.py")}
        self.assertIn("_client", graph["__init__"])
        graphlib.TopologicalSorter(graph).prepare()  # raises a CycleError that lists the modules
