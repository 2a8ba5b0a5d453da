#!/usr/bin/env python3
"""Challenge 2: generates unique ids without any coordination."""

import uuid

from node import Node

node = Node()


@node.on("generate")
async def generate(request):
    # A counter next to the node's id would also pass, but it starts again after a crash.
    return {"id": str(uuid.uuid4())}


node.run()
