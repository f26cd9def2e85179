"""Counts the bytes that a daemon writes to files."""
import pathlib
import re


def bytes_written(pid):
    """Returns the bytes that the process has written or copied to files so far."""
    return int(re.search(r"wchar: (\d+)", pathlib.Path(f"/proc/{pid}/io").read_text())[1])


def bytes_written_for_version(pid, s3, bucket, part, count):
    """Uploads `count` parts to a versioned bucket, and deletes and undeletes the object.

    Returns the bytes that the process `pid` has written for each step.
    """
    where, totals = {"Bucket": bucket, "Key": "video"}, [bytes_written(pid)]
    upload = {**where, "UploadId": s3.create_multipart_upload(**where)["UploadId"]}
    parts = [{"PartNumber": number,
              "ETag": s3.upload_part(**upload, PartNumber=number, Body=part)["ETag"]}
             for number in range(1, count + 1)]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    totals.append(bytes_written(pid))
    marker = s3.delete_object(**where)["VersionId"]
    totals.append(bytes_written(pid))
    s3.delete_object(**where, VersionId=marker)
    totals.append(bytes_written(pid))
    assert s3.get_object(**where, Range=f"bytes={(count - 1) * len(part)}-")["Body"].read() == part
    return {step: after - before
            for step, before, after in zip(("upload", "delete", "undelete"), totals, totals[1:])}
