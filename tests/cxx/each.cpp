// SPDX-License-Identifier: Apache-2.0
// Tests the loop of paxshm::each in the working directory. The tests of lib/each cover how workers share a list.
#include <cstdio>
#include <fstream>
#include <functional>
#include <paxshm_each.hpp>

#define CHECK(condition) check((condition), #condition, __LINE__)

namespace
{

using texts = std::vector<std::string>;

int failures;

void check(bool holds, const char *condition, int line)
{
	if (holds)
		return;
	std::printf("each.cpp:%d: not %s\n", line, condition);
	failures++;
}

// Returns the errno that `action` throws, or 0.
int thrown(const std::function<void()> &action)
{
	try {
		action();
	} catch (const paxshm::error &error) {
		return error.code().value();
	}
	return 0;
}

// Does all pieces, and returns their items.
texts finish(const paxshm::each &list)
{
	texts items;

	for (paxshm::piece &piece : list) {
		items.push_back(piece.item());
		piece.done();
	}
	return items;
}

bool is_free(const std::string &path)
{
	paxshm::mutex lock(paxshm::file_key(path));

	return std::unique_lock(lock, std::try_to_lock).owns_lock();
}

void a_piece_is_locked_until_it_is_done()
{
	for (paxshm::piece &piece : paxshm::each({ "in/a.fq" }, "locked/{/.}.bam")) {
		CHECK(piece.item() == "in/a.fq" && piece.output() == "locked/a.bam" && piece.index() == 0);
		CHECK(!is_free(piece.output()));
		piece.done();
		CHECK(is_free(piece.output()));
		CHECK(thrown([&] { piece.done(); }) == EINVAL);
	}
	CHECK(finish(paxshm::each({ "a", "b" }, "locked/{}.bam")) == texts{ "b" });
}

void going_on_fails_a_piece()
{
	const paxshm::each list({ "a", "b", "c" }, "failed/{}");
	texts undone;

	try {
		for (paxshm::piece &piece : list)
			if (piece.index() == 1)
				piece.done();
	} catch (const paxshm::incomplete &error) {
		undone = error.items();
		CHECK(std::string(error.what()) == "paxshm: these pieces are not done: \"a\", \"c\"");
	}
	CHECK(undone == (texts{ "a", "c" }));
	CHECK(finish(list) == undone);
}

void leaving_the_loop_releases_the_piece()
{
	const paxshm::each list({ "a" }, "left/{}");

	for (paxshm::piece &piece : list)
		if (std::ofstream(piece.output()) << "half")
			break;
	CHECK(is_free("left/a"));
	CHECK(thrown([&] {
		      for (paxshm::piece &piece : list)
			      throw paxshm::error(-EIO, piece.item());
	      }) == EIO);
	CHECK(is_free("left/a"));
	CHECK(finish(list) == texts{ "a" });
}

void the_options_reach_the_library()
{
	paxshm::each_options options;
	const auto list = [&] { return paxshm::each({ "a", "b" }, "options/{}", options); };

	std::ofstream("a.in") << 1;
	std::ofstream("b.in") << 1;
	options.from = { { "{}.in" }, "v1" };
	CHECK(finish(list()).size() == 2);
	std::ofstream("b.in") << 22;
	CHECK(finish(list()) == texts{ "b" });
	options.from.stamp = "v2";
	options.max_failures = 1;
	CHECK(thrown([&] {
		      for (paxshm::piece &piece : list())
			      CHECK(piece.item() == "a");
	      }) == EBADE);
	options.mode = paxshm::once_mode::clean;
	CHECK(thrown([&] { finish(paxshm::each({ "a" }, "clean/{}", options)); }) == ENOENT);
}

void bad_lists_are_refused()
{
	CHECK(thrown([] { finish(paxshm::each({ "a", "b" }, "one")); }) == EINVAL);
	CHECK(thrown([] { finish(paxshm::each({ std::string("a\0b", 3) }, "{}")); }) == EINVAL);
	CHECK(finish(paxshm::each({}, "{}")).empty());
}

} // namespace

int main()
{
	a_piece_is_locked_until_it_is_done();
	going_on_fails_a_piece();
	leaving_the_loop_releases_the_piece();
	the_options_reach_the_library();
	bad_lists_are_refused();
	return failures != 0;
}
