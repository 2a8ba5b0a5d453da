"""A power failure of a real ext4 file system, for reproducers. It needs root and a loop device."""

import contextlib
import os
import subprocess
import tempfile


@contextlib.contextmanager
def mounted(image):
    folder = f"{image}.mounted"
    os.mkdir(folder)
    subprocess.run(["mount", "-o", "loop", image, folder], check=True)
    try:
        yield f"{folder}/data"
    finally:
        subprocess.run(["umount", folder], check=True)


def power_failure(before, after):
    """Calls both functions with the path of a folder, and returns the result of `after`.

    The image holds only the blocks that ext4 has sent to its device. A copy of the mounted image
    is therefore the disk after a power failure. By default, Linux writes all other data back after
    about 30 seconds, so `before` must be faster.
    """
    with tempfile.TemporaryDirectory() as root:
        image, copy = f"{root}/image", f"{root}/copy"
        subprocess.run(["truncate", "--size=512M", image], check=True)
        subprocess.run(["mkfs.ext4", "-q", "-b", "4096", image], check=True)
        with mounted(image) as folder:
            before(folder)
            subprocess.run(["cp", "--sparse=always", image, copy], check=True)
        with mounted(copy) as folder:
            return after(folder)
