"""Makes recordings as Kapacitor writes them, without Farad's code. They are hexadecimal, because the repository
holds text only."""

import gzip
import io
import json
import pathlib
import zipfile


class Pipe(io.BytesIO):
    """Makes `zipfile` write sizes behind the data, as Go does."""

    def seekable(self):
        return False

    def tell(self):
        raise io.UnsupportedOperation


def stream():
    first = (
        b"telegraf\nautogen\ncpu,host=a usage=1.5,n=3i 1444000000000000000\n"
        b'telegraf\n\nlog,host=a text="one\ntwo \\"three\\"\n\nfour" 1444000000000000001\n'
    )
    # A second gzip member, lines that end as on Windows, and no newline at the end.
    second = (
        b"other\r\nautogen\r\ncpu usage=2 1444000001000000000\r\n"
        b"other\nautogen\nmem free=1i 1444000002000000000"
    )
    return gzip.compress(first, mtime=0) + gzip.compress(second, mtime=0)


def batches():
    start, end, none = "2015-10-04T23:06:40Z", "2015-10-04T23:10:00Z", "0001-01-01T00:00:00Z"
    host = {"host": "a"}
    usage = [
        {"fields": {"state": '[{"ok": 1}]', "usage": 3}, "tags": host, "time": start},
        {"fields": {"usage": 0.1}, "tags": host, "time": "2015-10-04T23:06:40.5Z"},
    ]
    up = [{"fields": {"up": True}, "tags": None, "time": "2015-10-05T01:06:40+02:00"}]
    queries = [
        [
            {"name": "cpu", "tmax": end, "group": "cpu\nhost=a", "byname": True, "tags": host, "points": usage},
            {"name": "cpu", "tmax": end, "group": "host=b", "tags": {"host": "b"}},
        ],
        [{"name": "cpu", "tmax": none, "points": up}],
        [],
    ]
    output = Pipe()
    with zipfile.ZipFile(output, "w") as archive:
        for index, query in enumerate(queries):
            text = "".join(json.dumps(batch, separators=(",", ":")) + "\n" for batch in query)
            # Go compresses all entries. Other programs store small ones.
            method = zipfile.ZIP_STORED if index == 1 else zipfile.ZIP_DEFLATED
            archive.writestr(zipfile.ZipInfo(str(index)), text, method)
    return output.getvalue()


for name, content in [("points.srpl", stream()), ("batches.brpl", batches())]:
    text = content.hex()
    lines = [text[at : at + 100] + "\n" for at in range(0, len(text), 100)]
    (pathlib.Path(__file__).parent / f"{name}.hex").write_text("".join(lines))
