// SPDX-License-Identifier: Apache-2.0
//
// paxshm for C++17: a list of pieces that any number of workers share, as in paxshm_each(3).
//
//	for (paxshm::piece &piece : paxshm::each(samples, "out/{}.bam")) {
//		align(piece.item(), piece.output());
//		piece.done();
//	}
#ifndef PAXSHM_EACH_HPP
#define PAXSHM_EACH_HPP

#include <cstddef>
#include <memory>

#include <paxshm.hpp>

namespace paxshm
{

// The end of a loop throws this if some pieces are not done.
class incomplete : public error
{
public:
	explicit incomplete(std::vector<std::string> items)
	    : error(PAXSHM_INCOMPLETE, describe(items)),
	      items_(std::make_shared<const std::vector<std::string>>(std::move(items)))
	{
	}

	const std::vector<std::string> &items() const noexcept
	{
		return *items_;
	}

private:
	static std::string describe(const std::vector<std::string> &items)
	{
		constexpr std::size_t most = 10;
		std::string line = "these pieces are not done:";

		for (std::size_t i = 0; i < items.size() && i < most; i++)
			line += (i ? ", \"" : " \"") + items[i] + '"';
		if (items.size() > most)
			line += " and " + std::to_string(items.size() - most) + " more";
		return line;
	}

	std::shared_ptr<const std::vector<std::string>> items_; // shared, because copying an exception must not throw
};

struct each_options {
	inputs from = {}; // Its paths may have fields.
	once_mode mode = {};
	bool leave = false;             // as PAXSHM_EACH_LEAVE
	std::uint32_t max_failures = 0; // in a row, after which the loop throws; 0: no limit
};

// The item that a loop has now, with the lock of its output. It cannot be copied, because it ends with its iteration.
class piece
{
public:
	piece(const piece &) = delete;
	piece &operator=(const piece &) = delete;

	const std::string &item() const noexcept
	{
		return item_;
	}

	const std::string &output() const noexcept
	{
		return output_;
	}

	// The position of the item in the list.
	std::size_t index() const noexcept
	{
		return index_;
	}

	// Marks the piece as done, and releases its lock. If it throws, the piece is not done, but the loop may go on.
	void done()
	{
		if (!std::exchange(is_running_, false))
			throw error(-EINVAL, "the piece \"" + item_ + "\" has ended: call done() only once");
		const int rc = paxshm_each_done(each_.get());

		if (rc == -ESTALE || rc == -ENETUNREACH || rc == -ETXTBSY)
			session_.fail(rc, "rely on", output_);
		if (rc < 0)
			detail::fail_for_file(rc, "finish the output", output_);
	}

private:
	friend class each;

	piece(const paxshm_each_options &options, session in) : session_(in)
	{
		paxshm_each *opened = nullptr;

		if (const int rc = paxshm_each_open(in.tested(detail::waiting_until(0)), &options, &opened); rc < 0)
			throw error(rc, paxshm_open_reason());
		each_.reset(opened);
	}

	// Becomes the worker's next piece. Returns false at the end.
	bool advance()
	{
		paxshm_piece next = PAXSHM_INIT(next);

		is_running_ = false;
		const int rc = paxshm_each_next(each_.get(), 0, &next);

		if (rc == PAXSHM_INCOMPLETE)
			throw incomplete(undone_items());
		if (rc < 0)
			session_.fail(rc, "take a piece", {});
		if (rc == 0)
			return false;
		item_ = next.item;
		output_ = next.output;
		index_ = next.index;
		is_running_ = true;
		return true;
	}

	std::vector<std::string> undone_items() const
	{
		paxshm_piece undone = PAXSHM_INIT(undone);
		std::vector<std::string> items;

		for (std::uint32_t cursor = 0; paxshm_each_next_undone(each_.get(), &cursor, &undone) == 1;)
			items.emplace_back(undone.item);
		return items;
	}

	struct closer {
		void operator()(paxshm_each *each) const noexcept
		{
			(void)!paxshm_each_close(each);
		}
	};

	const session session_;
	std::unique_ptr<paxshm_each, closer> each_;
	std::string item_, output_;
	std::size_t index_ = 0;
	bool is_running_ = false;
};

// A list for range-based for loops. Each loop over it is one worker, so several threads may share the object. A piece
// without done() has failed if the loop goes on, and counts as killed if the loop is left.
class each
{
public:
	// `output` is a pattern with the fields of paxctl-each(1).
	each(std::vector<std::string> items, std::string output, each_options options = {}, session in = session())
	    : items_(std::move(items)), output_(std::move(output)), options_(std::move(options)), session_(in)
	{
	}

	struct sentinel {
	};

	// This owns the worker, so leaving the loop releases its piece at once. It must not outlive the list.
	class iterator
	{
	public:
		piece &operator*() noexcept
		{
			return piece_;
		}

		iterator &operator++()
		{
			has_piece_ = piece_.advance();
			return *this;
		}

		bool operator!=(sentinel) const noexcept
		{
			return has_piece_;
		}

	private:
		friend class each;

		explicit iterator(const each &list)
		    : items_(c_strings(list.items_)), inputs_(c_strings(list.options_.from.paths)),
		      piece_(list.c_options(items_, inputs_), list.session_), has_piece_(piece_.advance())
		{
		}

		const std::vector<const char *> items_, inputs_;
		piece piece_;
		bool has_piece_;
	};

	// Waits for the first piece.
	iterator begin() const
	{
		return iterator(*this);
	}

	sentinel end() const noexcept
	{
		return {};
	}

private:
	static const char *c_string(const std::string &text)
	{
		if (text.find('\0') != text.npos)
			throw error(-EINVAL, '"' + text + "\" contains a NUL");
		return text.c_str();
	}

	static std::vector<const char *> c_strings(const std::vector<std::string> &texts)
	{
		std::vector<const char *> pointers(texts.size());

		std::transform(texts.begin(), texts.end(), pointers.begin(), c_string);
		return pointers;
	}

	paxshm_each_options c_options(const std::vector<const char *> &items,
				      const std::vector<const char *> &paths) const
	{
		paxshm_each_options how = PAXSHM_INIT(how);

		how.flags = static_cast<std::uint32_t>(options_.mode) | (options_.leave ? PAXSHM_EACH_LEAVE : 0);
		how.items = items.data();
		how.n_items = items.size();
		how.output = c_string(output_);
		how.inputs = paths.data();
		how.n_inputs = static_cast<std::uint32_t>(paths.size());
		how.stamp = options_.from.stamp ? c_string(*options_.from.stamp) : nullptr;
		how.max_failures = options_.max_failures;
		return how;
	}

	std::vector<std::string> items_;
	std::string output_;
	each_options options_;
	session session_;
};

} // namespace paxshm

#endif
