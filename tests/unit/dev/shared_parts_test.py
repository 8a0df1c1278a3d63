#!/usr/bin/env python3
# tests/unit/dev/shared_parts_test.py: `dev tidy` refuses a second implementation of each shared part.
import os
import pathlib
import sys
import unittest

sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../../tools/dev"))
from floors import ROOT, source_files  # noqa: E402
from shared_parts import RULES, second_implementations  # noqa: E402

PATH = "src/services/example.cc"
ANYWHERE = {
    "auto records = record::BatchRecords::open(batch, 1 << 30);": "record_reader.h",
    "record::Decompressor decompressor;": "record_reader.h",
    "auto bytes = record::decompress_all(codec, batch.payload());": "record_reader.h",
    "static Result<BatchRecords> open(const BatchView& batch, uint64_t limit = kMax);": "no default limit",
    "if (*type == record::ControlType::Abort) aborted_.erase(producer);": "abort_filter.h",
    'files.remove(folder + "/damaged-offsets");': "log_markers.h",
    "log_->truncate_to(offset, now);": "record_removal.h",
    "dir->store->remove(name, now, delay);": "record_removal.h",
    "log.truncate_fully_and_start_at(offset, now);": "record_removal.h",
    "s.segments.cut_all(s, base, now);": "record_removal.h",
    "segment->rename_deleted();": "record_removal.h",
    "submit(env::ObjectRequest::remove(key));": "tier_deletions.h",
    "#include <regex>": "java_regex.h",
    "const std::regex pattern(text);": "java_regex.h",
    "curl.setopt(handle, CURLOPT_URL, url);": "http_client.h",
    'send("GET / HTTP/1.1\\r\\n");': "http_client.h",
}
IN_NEWER_FILES = {
    "env::TimerId timer_ = env::kNoTimer;": "env::Timer",
    "delay_ = std::min(delay_ * 2, kDelayMax);": "backoff.h",
    "pause.nanos *= 2;": "backoff.h",
    "wait = kRetryPause * (int64_t{1} << failures);": "backoff.h",
    "std::string_view trim(std::string_view text) {": "text.h",
    "static std::vector<std::string> split(const std::string& text, char at) {": "text.h",
    "std::string joined(const std::vector<int>& ids) {": "text.h",
    "c = std::tolower(c);": "text.h",
    "url.erase(url.find_last_not_of('/') + 1);": "text.h",
    'text += "0123456789ABCDEF"[byte >> 4];': "encoding.h",
    "const int64_t era = days / 146097;": "dates.h",
}


class SecondImplementations(unittest.TestCase):
    def test_each_is_refused_with_the_part_to_use(self):
        for code, part in {**ANYWHERE, **IN_NEWER_FILES}.items():
            (failure,) = second_implementations(PATH, f"// first line\n{code}\n", True)
            self.assertRegex(failure, f"^{PATH}:2: .*{part}")

    def test_every_rule_has_an_example(self):
        said = "\n".join(second_implementations(PATH, "\n".join({**ANYWHERE, **IN_NEWER_FILES}), True))
        for rule in RULES:
            self.assertIn(rule.fix, said)

    def test_older_files_keep_only_their_timers_retries_and_text_functions(self):
        for code in ANYWHERE:
            self.assertEqual(len(second_implementations(PATH, code, False)), 1, code)
        for code in IN_NEWER_FILES:
            self.assertEqual(second_implementations(PATH, code, False), [], code)

    def test_users_of_the_parts_comments_and_tests_pass(self):
        for code in (
            'return joined(ids, ",");',
            "env::Timer timer_;",
            '// "HTTP/1.1", std::regex',
            "size = window * 2;",
        ):
            self.assertEqual(second_implementations(PATH, code, True), [], code)
        self.assertEqual(second_implementations("tests/sim/client.cc", "#include <regex>", True), [])

    def test_every_owner_exists(self):
        files = source_files("include", "src", "tools/cli")
        for owner in {owner for rule in RULES for owner in rule.owners}:
            self.assertTrue(any(path.startswith(owner) for path in files), owner)

    def test_the_architecture_page_names_every_part(self):
        page = pathlib.Path(ROOT, "docs/architecture.md").read_text(encoding="utf-8")
        for header in {word.rstrip(",") for rule in RULES for word in rule.fix.split() if ".h" in word}:
            self.assertIn(f"`{header}`", page)


if __name__ == "__main__":
    unittest.main()
