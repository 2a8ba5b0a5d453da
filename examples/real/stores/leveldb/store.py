"""Binds the C APIs of LevelDB and RocksDB, which differ in little more than their prefix."""

import ctypes
import os
from ctypes import byref, c_char_p, c_size_t, c_void_p


class StoreError(Exception):
    """An error that the library has returned."""


class LevelDB:
    """A database with the smallest write buffer."""

    prefix = "leveldb"

    def __init__(self, folder, options):
        self.library = self.load()
        settings = self.call("options_create")
        self.call("options_set_create_if_missing", settings, 1)
        self.call("options_set_write_buffer_size", settings, c_size_t(65536))
        self.open(folder.encode(), settings, options)
        self.read_options = self.call("readoptions_create")
        self.write_options = self.call("writeoptions_create")

    def load(self):
        return ctypes.CDLL("libleveldb.so.1d")

    def open(self, folder, settings, _options):
        self.database = self.checked("open", settings, folder)

    def close(self):
        self.call("close", self.database)

    def call(self, name, *arguments, returns=c_void_p):
        function = getattr(self.library, f"{self.prefix}_{name}")
        function.restype = returns
        result = function(*arguments)
        return c_void_p(result) if returns is c_void_p else result

    def checked(self, name, *arguments):
        """Calls a function whose last parameter receives an error message."""
        error = c_char_p()
        result = self.call(name, *arguments, byref(error))
        if error.value:
            raise StoreError(f"{self.prefix}_{name}: {error.value.decode(errors='replace')}")
        return result

    def write(self, entries, sync):
        """Writes all entries in one atomic batch."""
        batch = self.call("writebatch_create")
        for key, value in entries.items():
            self.put(batch, key, (key, c_size_t(len(key)), value, c_size_t(len(value))))
        self.call("writeoptions_set_sync", self.write_options, int(sync))
        try:
            self.checked("write", self.database, self.write_options, batch)
        finally:
            self.call("writebatch_destroy", batch)

    def put(self, batch, _key, slices):
        self.call("writebatch_put", batch, *slices)

    def scan(self):
        """Returns all entries."""
        return self.drain(self.call("create_iterator", self.database, self.read_options))

    def drain(self, iterator):
        entries = {}
        self.call("iter_seek_to_first", iterator)
        while self.call("iter_valid", iterator, returns=ctypes.c_ubyte):
            entries[self.field("iter_key", iterator)] = self.field("iter_value", iterator)
            self.call("iter_next", iterator)
        try:
            self.checked("iter_get_error", iterator)
        finally:
            self.call("iter_destroy", iterator)
        return entries

    def field(self, name, iterator):
        length = c_size_t()
        start = self.call(name, iterator, byref(length))
        return ctypes.string_at(start, length.value)

    def flush(self):
        """Writes the memtable to a table. LevelDB has this only as a part of a compaction."""
        self.call("compact_range", self.database, None, c_size_t(0), None, c_size_t(0))


class RocksDB(LevelDB):
    """A database with two column families. `options` is an option string of RocksDB."""

    prefix = "rocksdb"

    def load(self):
        # A program in seedbed gets no variable of the shell, so it uses the folder of `.ci/install`.
        tools = os.path.join(os.path.dirname(__file__), "../../../../target/tools")
        for folder in [*os.get_exec_path(), f"{tools}/rocksdb/lib"]:
            if os.path.exists(path := f"{folder}/../lib/librocksdb.so.11"):
                return ctypes.CDLL(path)
        return ctypes.CDLL("librocksdb.so.11")

    def open(self, folder, settings, options):
        # These save time, and keep the info log away from the faults of the disk.
        quick = "max_file_opening_threads=1;db_log_dir=/tmp"
        options = f"create_missing_column_families=true;{quick};{options}"
        self.checked("get_options_from_string", settings, options.encode(), settings)
        names = (c_char_p * 2)(b"default", b"odd")
        handles = (c_void_p * 2)()
        each = (c_void_p * 2)(settings, settings)
        self.database = self.checked(
            "open_column_families", settings, folder, 2, names, each, handles
        )
        self.families = [c_void_p(handle) for handle in handles]

    def close(self):
        for family in self.families:
            self.call("column_family_handle_destroy", family)
        super().close()

    def put(self, batch, key, slices):
        self.call("writebatch_put_cf", batch, self.families[key[-1] % 2], *slices)

    def scan(self):
        entries = {}
        for family in self.families:
            iterator = self.call("create_iterator_cf", self.database, self.read_options, family)
            entries |= self.drain(iterator)
        return entries

    def flush(self):
        """Flushes only the first column family, so that the second still needs the old log."""
        self.checked("flush", self.database, self.call("flushoptions_create"))
