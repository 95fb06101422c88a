/* SPDX-License-Identifier: Apache-2.0 */
#include "tools/paxctl/starter/request.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <string.h>

TestSuite(request, .timeout = 30);

#define DECODE(text) decode(text, sizeof(text) - 1)

static char bytes[PAXSHM_MESSAGE_MAX];

static void free_lists(struct starter_request *request)
{
	free(request->argv);
	free(request->envp);
}

static int decode(const char *text, size_t len)
{
	struct starter_request request;

	memcpy(bytes, text, len);
	int rc = starter_request_decode(bytes, len, &request);

	free_lists(&request);
	return rc;
}

Test(request, has_the_documented_format)
{
	static const char expected[] = "version=1\0kind=stand-by\0key=a=b\0directory=/d\0job=7\0restart=1\0token=9\0"
				       "arg=sh\0arg=\0arg=env=x\0has_env=1";
	struct starter_request got, sent = { .kind = STARTER_STAND_BY,
					     .key = "a=b",
					     .directory = "/d",
					     .job = "7",
					     .restart = 1,
					     .token = 9,
					     .argv = (char *[]){ "sh", "", "env=x", NULL },
					     .envp = (char *[]){ NULL } };

	cr_assert_eq(starter_request_encode(&sent, bytes), sizeof(expected));
	cr_expect_arr_eq(bytes, expected, sizeof(expected));
	cr_assert_eq(starter_request_decode(bytes, sizeof(expected), &got), 0);
	cr_expect_str_eq(got.key, "a=b");
	cr_expect_null(got.output);
	cr_expect_eq(got.token, 9);
	cr_expect_str_eq(got.argv[1], "");
	cr_expect_str_eq(got.argv[2], "env=x");
	cr_expect_null(got.argv[3]);
	cr_expect(got.envp && !got.envp[0], "an empty environment is not the starter's");
	free_lists(&got);
}

Test(request, may_fill_a_message_to_the_last_byte)
{
	static char word[PAXSHM_MESSAGE_MAX];
	struct starter_request request = { .kind = STARTER_START, .key = "k", .argv = (char *[]){ word, NULL, NULL } };
	size_t room = PAXSHM_MESSAGE_MAX - (size_t)starter_request_encode(&request, bytes);

	memset(word, 'x', room);
	cr_expect_eq(starter_request_encode(&request, bytes), PAXSHM_MESSAGE_MAX);
	cr_expect_eq(bytes[PAXSHM_MESSAGE_MAX - 1], '\0');
	request.argv[1] = "";
	cr_expect_eq(starter_request_encode(&request, bytes), -E2BIG);
	request.argv[1] = NULL;
	word[room] = 'x';
	cr_expect_eq(starter_request_encode(&request, bytes), -E2BIG);
}

Test(request, carries_what_is_inherited_or_is_refused)
{
	static char word[PAXSHM_MESSAGE_MAX];
	struct starter_request got, sent = { .kind = STARTER_EXEC, .argv = (char *[]){ "sh", word, NULL } };
	size_t room = PAXSHM_MESSAGE_MAX - (size_t)starter_request_encode(&sent, bytes);

	sent.inherited = (struct inherited){ 1, 027, 5, UINT64_MAX, 4096 };
	cr_assert_eq(starter_request_decode(bytes, (size_t)starter_request_encode(&sent, bytes), &got), 0);
	cr_expect_arr_eq(&got.inherited, &sent.inherited, sizeof(sent.inherited));
	free_lists(&got);
	memset(word, 'x', room - sizeof("has_umask=1"));
	cr_expect_eq(starter_request_encode(&sent, bytes), -E2BIG, "the program must not get another umask");
}

Test(request, is_refused_unless_it_is_complete_and_known)
{
	cr_expect_eq(DECODE("version=1\0kind=start\0later=field\0key=k\0arg=true\0"), 0);
	cr_expect_eq(DECODE(""), -EBADMSG);
	cr_expect_eq(DECODE("version=1\0kind=start\0key=k\0arg=true"), -EBADMSG);
	cr_expect_eq(DECODE("version=1\0kind=start\0arg=true\0"), -EBADMSG);
	cr_expect_eq(DECODE("version=1\0kind=start\0key=k\0"), -EBADMSG);
	cr_expect_eq(DECODE("version=1\0kind=start\0key=k\0arg=true\0grace_ms=soon\0"), -EBADMSG);
	cr_expect_eq(DECODE("version=1\0kind=stand-by\0key=k\0restart=1\0arg=true\0"), -EBADMSG);
	cr_expect_eq(DECODE("version=10\0kind=start\0key=k\0arg=true\0"), -EPROTONOSUPPORT);
	cr_expect_eq(DECODE("version=1\0kind=dance\0"), -EPROTONOSUPPORT);
}

Test(request, reply_has_a_result_and_bytes)
{
	struct starter_reply sent, got;

	starter_reply_fail(&sent, -ENOENT, "two\n%s", "lines");
	cr_assert_eq(starter_reply_decode(bytes, starter_reply_encode(&sent, bytes), &got), 0);
	cr_expect_eq(got.rc, -ENOENT);
	cr_expect_str_eq(got.bytes, "two\nlines");
	cr_expect_eq(starter_reply_decode("0", 1, &got), -EBADMSG);
	cr_expect_eq(starter_reply_decode("\n0", 2, &got), -EBADMSG);
	cr_expect_eq(starter_reply_decode("0x\n", 3, &got), -EBADMSG);
}
