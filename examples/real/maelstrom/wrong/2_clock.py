#!/usr/bin/env python3
"""Wrong: two nodes can read the same millisecond. It fails `unique-ids`."""

import time

from node import Node

node = Node()


@node.on("generate")
async def generate(request):
    return {"id": int(time.time() * 1000)}


node.run()
